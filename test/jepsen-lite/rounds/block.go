package rounds

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// Programs holds the binaries that all stages of a run share.
type Programs struct {
	Dir           string // temporary; Remove removes it
	Binary, Child string
	Released      string // empty if unavailable
}

// Build builds the child program, and supnode unless a binary is given.
func Build(binary string, race bool) (p Programs, err error) {
	if p.Dir, err = os.MkdirTemp("", "jepsen-lite-"); err != nil {
		return p, err
	}
	if binary != "" {
		p.Binary, err = filepath.EvalSymlinks(binary)
	} else {
		p.Binary, err = cluster.Build(p.Dir, race)
	}
	if err == nil {
		p.Child, err = journal.Build(p.Dir)
	}
	if err != nil {
		return p, errors.Join(err, p.Remove())
	}
	return p, nil
}

// Remove removes the programs.
func (p Programs) Remove() error { return os.RemoveAll(p.Dir) }

// Result is the outcome of the rounds on one cluster.
type Result struct {
	History *history.History
	Report  check.Report
	Err     error  // a startup failure or leftovers
	Kept    string // where the evidence of a failure is saved
	Repeats int    // rounds that hit no running child, and were played again
}

// OK reports whether the rounds passed.
func (r Result) OK() bool { return r.Err == nil && r.Report.OK() }

// String describes the result.
func (r Result) String() string {
	var b strings.Builder
	b.WriteString(r.Report.String())
	b.WriteString(r.Report.Undecided())
	if r.Err != nil {
		fmt.Fprintln(&b, "error:", r.Err)
	}
	if r.History != nil && !r.OK() {
		if advice := check.FindOverload(r.History, r.Report, r.Err).Advice(); advice != "" {
			fmt.Fprintln(&b, advice)
		}
		fmt.Fprintf(&b, "seed %d, rerun with: %s\n", r.History.Seed, r.History.Rerun)
	}
	if r.Kept != "" {
		fmt.Fprintln(&b, "evidence kept in", r.Kept)
	}
	return b.String()
}

// Block runs faults in sequence on a new cluster in a temporary directory, and checks the history.
// It stops after a round that does not converge. Evidence of a failure is saved in keep.
func Block(ctx context.Context, o Options, keep string, faults iter.Seq[nemesis.Fault]) Result {
	return withStage(ctx, o, func(s *Stage) Result {
		if err := s.StartPool(ctx); err != nil {
			return Result{History: s.Abandon(), Err: errors.Join(err, errors.New(s.tails(15)))}
		}
		for f := range faults {
			if !s.Play(ctx, f) {
				break
			}
		}
		return s.Check(ctx, keep)
	})
}

// withStage opens a stage in a temporary directory. run must close it.
func withStage(ctx context.Context, o Options, run func(*Stage) Result) (res Result) {
	dir, err := os.MkdirTemp(o.TempDir, "jepsen-lite-cluster-")
	if err != nil {
		return Result{Err: err}
	}
	defer func() { res.Err = errors.Join(res.Err, os.RemoveAll(dir)) }()
	o.Dir = dir
	s, err := newStage(ctx, o)
	if err != nil {
		return Result{Err: err}
	}
	if err := s.startCluster(ctx); err != nil {
		return Result{History: s.Abandon(), Err: err} // the history shows whether the machine was overloaded
	}
	return run(s)
}

// Check closes the stage and checks the named invariants, or all of them. Evidence of a failure is
// saved in keep.
func (s *Stage) Check(ctx context.Context, keep string, invariants ...string) Result {
	h, err := s.Close(ctx)
	h.Invariants = invariants
	res := Result{History: h, Report: check.All(h), Err: err, Repeats: s.repeated}
	if !res.OK() && keep != "" {
		res.Kept = filepath.Join(keep, fmt.Sprintf("%d-%s-%d", s.Seed, s.FastFailover, history.Now()))
		if err := s.Keep(res.Kept, h, res.String()); err != nil {
			res.Err = errors.Join(res.Err, err)
		}
	}
	return res
}
