package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
	"github.com/supnode/supnode/test/jepsen-lite/page"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
)

// longest limits the time spent on one cluster while others remain.
const longest = 2 * time.Minute

// runner holds the state of a run.
type runner struct {
	options
	programs rounds.Programs
	screen   *screen
	page     page.Run
	clusters int
}

func newRun(o options) *runner {
	return &runner{options: o, screen: newScreen(os.Stdout), page: page.Run{Again: o.again, Began: time.Now()}}
}

// play runs the selected faults and reports whether all checks passed.
func play(ctx context.Context, o options) (ok bool, err error) {
	r := newRun(o)
	r.screen.printf("seed %d; building supnode", o.seed)
	if r.programs, err = rounds.Build(o.binary, o.race); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, r.programs.Remove()) }()
	if err := errors.Join(r.findReleased(), r.checkDisks()); err != nil {
		return false, err
	}
	r.page.Began = time.Now()
	r.screen.begin()
	defer r.screen.close()
	r.runScenarios(ctx)
	if o.rounds > 0 {
		r.each(ctx)
	} else {
		r.runTimed(ctx)
	}
	r.screen.close()
	return r.end()
}

// essential are the faults that every run of all faults includes, however short. Together with the
// scenarios, they exercise every invariant.
var essential = []string{"kill-leader", "pause-follower", "cut-link"}

func (r *runner) runScenarios(ctx context.Context) {
	for _, sc := range r.scenarios {
		for i := 0; i < max(r.rounds, 1) && ctx.Err() == nil; i++ {
			title, o := r.nextCluster(r.failover[r.clusters%len(r.failover)], ", "+sc.About)
			r.add(title, sc.Run(context.WithoutCancel(ctx), o, r.keep))
		}
	}
}

func (r *runner) runEssential(ctx context.Context, queues []*faultQueue) {
	r.cluster(ctx, "off", true, false, func(yield func(nemesis.Fault) bool) {
		for _, name := range essential {
			for _, q := range queues {
				if f, ok := q.take(func(f nemesis.Fault) bool { return f.Name == name }); ok && (!yield(f) || ctx.Err() != nil) {
					return
				}
			}
		}
	})
}

// findReleased locates or builds the binary to upgrade from. Without one, the upgrade fault is
// skipped unless it was requested by name.
func (r *runner) findReleased() (err error) {
	needs := func(f nemesis.Fault) bool { return f.Released }
	switch {
	case !slices.ContainsFunc(r.faults, needs):
	case r.released != "":
		r.programs.Released, err = filepath.EvalSymlinks(r.released)
	default:
		r.screen.printf("building the released version")
		r.programs.Released, err = cluster.LastRelease.Build(r.programs.Dir)
		if errors.Is(err, cluster.ErrNoHistory) && !r.named {
			r.screen.printf("skipping upgrade: %v; pass a binary with --released", err)
			r.page.Unplayed = append(r.page.Unplayed, "upgrade")
			r.faults, err = slices.DeleteFunc(r.faults, needs), nil
		}
	}
	return err
}

func needsDisks(f nemesis.Fault) bool { return f.Disks }

// checkDisks skips the disk faults if this machine cannot inject them, unless they were requested by
// name.
func (r *runner) checkDisks() error {
	if !slices.ContainsFunc(r.faults, needsDisks) {
		return nil
	}
	err := cluster.CheckDisks()
	if err == nil || !r.all {
		return err
	}
	r.screen.printf("skipping disk stalls: %v", err)
	r.page.Unplayed = append(r.page.Unplayed, "stall")
	r.faults = slices.DeleteFunc(r.faults, needsDisks)
	return nil
}

// runTimed injects faults for the requested time, alternating between clusters with direct and
// proxied links.
func (r *runner) runTimed(ctx context.Context) {
	var queues []*faultQueue
	families := 0
	for _, links := range []bool{false, true} {
		of := slices.DeleteFunc(slices.Clone(r.faults), func(f nemesis.Fault) bool { return f.Links != links })
		if len(of) > 0 {
			queues = append(queues, newFaultQueue(of, r.seed))
			families += queues[len(queues)-1].families()
		}
	}
	if r.all && ctx.Err() == nil {
		r.runEssential(ctx, queues)
	}
	end := r.page.Began.Add(r.time)
	for lap, some := 0, true; some && ctx.Err() == nil && time.Until(end) > clusterTime+roundTime; lap++ {
		some = false
		lapEnds, still := time.Now().Add(min(time.Until(end), longest)), families
		for i, d := range queues {
			turn := time.Until(lapEnds) * time.Duration(d.families()) / time.Duration(still)
			still -= d.families()
			others := time.Duration(len(queues)-1-i) * (clusterTime + roundTime)
			some = r.runQueue(ctx, d, time.Now().Add(turn), end.Add(-others), r.failover[(lap+i)%len(r.failover)]) || some
		}
	}
	for _, d := range queues {
		r.page.Unplayed = append(r.page.Unplayed, d.unplayed()...)
	}
}

// runQueue injects queued faults into one cluster for its share of the time, and reports whether
// any fit. A slow fault may use all the remaining time.
func (r *runner) runQueue(ctx context.Context, d *faultQueue, turn, end time.Time, failover string) bool {
	fits := func(f nemesis.Fault) bool {
		if f.Held > 0 {
			return time.Until(end) > roundTime+f.Work
		}
		return time.Until(turn) > roundTime+f.Work
	}
	first := func(f nemesis.Fault) bool { return f.Released && fits(f) }
	later := func(f nemesis.Fault) bool { return !f.Released && fits(f) }
	f, ok := d.take(first)
	if !ok {
		f, ok = d.next(later)
	}
	if !ok {
		f, ok = d.next(first)
	}
	if !ok {
		return false
	}
	r.cluster(ctx, failover, f.Links, f.Released, func(yield func(nemesis.Fault) bool) {
		for ok && yield(f) && ctx.Err() == nil {
			f, ok = d.next(later)
		}
	})
	return true
}

// each runs the requested rounds of each fault, with each fast_failover setting.
func (r *runner) each(ctx context.Context) {
	for _, failover := range r.failover {
		for _, f := range r.faults {
			clusters, each := 1, r.rounds
			if f.Released { // a cluster can be upgraded only once
				clusters, each = each, clusters
			}
			for range clusters {
				if ctx.Err() != nil {
					return
				}
				r.cluster(ctx, failover, f.Links, f.Released, func(yield func(nemesis.Fault) bool) {
					for range each {
						if ctx.Err() != nil || !yield(f) {
							return
						}
					}
				})
			}
		}
	}
}

// cluster injects faults into a new cluster.
func (r *runner) cluster(ctx context.Context, failover string, links, released bool, faults iter.Seq[nemesis.Fault]) {
	detail := ""
	if links {
		detail += ", proxied links"
	}
	if released {
		detail += ", starting from the last release"
	}
	title, o := r.nextCluster(failover, detail)
	o.Proxied, o.Disks = links, links && slices.ContainsFunc(r.faults, needsDisks)
	if released {
		o.Released = r.programs.Released
	}
	res := rounds.Block(context.WithoutCancel(ctx), o, r.keep, faults)
	if r.add(title, res); res.OK() && r.rounds > 0 {
		r.screen.printf("%s", times(res.History))
	}
}

// nextCluster announces a cluster and returns its options.
func (r *runner) nextCluster(failover, detail string) (title string, o rounds.Options) {
	r.clusters++
	title = fmt.Sprintf("Cluster %d: %d nodes, fast_failover %s%s", r.clusters, r.nodes, failover, detail)
	r.screen.printf("%s", title)
	o = rounds.Options{
		Binary: r.programs.Binary, Child: r.programs.Child, Nodes: r.nodes, Seed: r.seed, Turn: r.clusters,
		Timing: history.Timing{H: r.ttl / 10, TTL: r.ttl}, FastFailover: failover,
		LogLevel: r.log, Rerun: r.again, Now: r.screen.now, Done: r.screen.done,
	}
	if r.verbose {
		o.Log = r.screen.printf
	}
	return title, o
}

func (r *runner) add(title string, res rounds.Result) {
	r.page.Add(title, res.History, res.Report, res.Err, res.Kept)
	if !res.OK() {
		r.screen.printf("%s", res)
	}
}

// end writes the report and prints the verdict.
func (r *runner) end() (ok bool, err error) {
	if len(r.kept) == 0 {
		r.page.Took = time.Since(r.page.Began)
	}
	var b bytes.Buffer
	if err = r.page.Write(&b); err == nil {
		err = os.WriteFile(r.options.page, b.Bytes(), 0o644)
	}
	sum := r.page.Sum()
	fmt.Fprintf(r.screen.out, "\n%s%s\n%s\n", sum, sum.Undecided(), r.page.Verdict())
	if advice := r.page.Overload.Advice(); advice != "" {
		fmt.Fprintln(r.screen.out, advice)
	}
	fmt.Fprintln(r.screen.out, "Report:", r.options.page)
	return r.page.OK(), err
}

// times summarizes failover and recovery times.
func times(h *history.History) string {
	var taken, recovered []time.Duration
	for _, r := range h.Rounds {
		if r.Taken != 0 {
			taken = append(taken, r.TakeoverTime)
		}
		if r.Converged != 0 {
			recovered = append(recovered, r.RecoveryTime)
		}
	}
	refused := 0
	for _, w := range h.Writes {
		if !w.Accepted {
			refused++
		}
	}
	return fmt.Sprintf("%d rounds: failover %s, recovery %s (median, maximum); the register refused %d writes",
		len(h.Rounds), spread(taken), spread(recovered), refused)
}

func spread(d []time.Duration) string {
	if len(d) == 0 {
		return "-"
	}
	slices.Sort(d)
	return fmt.Sprintf("%v, %v", d[len(d)/2].Round(time.Millisecond), d[len(d)-1].Round(time.Millisecond))
}
