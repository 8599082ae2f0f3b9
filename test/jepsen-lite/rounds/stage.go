package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"github.com/supnode/supnode/test/jepsen-lite/register"
)

// Options configures a Stage.
type Options struct {
	Binary, Child string // programs: supnode, and the child that keeps a journal
	Released      string // the supnode that the cluster begins with; empty = Binary
	Nodes         int    // all of them servers; 0 = 3
	Dir           string // an empty directory for the stage's files
	TempDir       string // where blocks and scenarios create Dir; empty = os.TempDir
	Seed          uint64
	Turn          int    // of the clusters of one seed
	Rerun         string // the command that reproduces the run
	Timing        history.Timing
	FastFailover  string
	Proxied       bool
	Disks         bool          // see cluster.Config
	Keeper        bool          // the nodes begin with keepers, which saves a restart before the first crash
	Quiet         time.Duration // length of the stability check; 0 = Timing.Quiet
	Churn         time.Duration // the pause between the client's starts and terminations; 0 = 150 ms
	LogLevel      string
	Log           func(format string, args ...any)
	Now           func(Progress)           // called several times a second
	Done          func(history.Round)      // called after each round
	OnExit        func(*cluster.ExitError) // see cluster.Config
}

// The children of every Stage, apart from those that the client starts and terminates.
const (
	Pool       = "pool" // the supervisor
	PoolSize   = 8
	churnTotal = 3 // maximum number of dynamic children
	maxNodes   = 5 // that the cluster can grow to
)

// setupTimeout limits each step before a fault. It is generous, because no invariant concerns those steps.
const setupTimeout = 2 * time.Minute

// Stage is a cluster with journaling children, a fenced register and two event consumers.
type Stage struct {
	Options
	Cluster  *cluster.Cluster
	Register *register.Server
	Journals *journal.Reader
	Client   *cluster.Client
	Rand     *rand.Rand // owned by the goroutine that runs the rounds

	journals  string
	consumers []*consumer
	watchers  sync.WaitGroup
	stop      context.CancelFunc // of the consumers and watchers
	clocks    []history.Sync
	rounds    []history.Round
	repeated  int // rounds that were played again and not recorded
	limits    map[string]history.Limit
	freed     sync.Once

	stopStallWatch func() // called last, because a stall can also make the cluster's shutdown fail

	recoveries []history.Recovery
	heard      history.Instant // when the consumers were drained

	mu       sync.Mutex // guards all below
	ops      []history.Op
	calls    []history.Call
	requests int // keys made so far
	around   map[string]bool
	stalled  time.Duration // since it was last read
	maxStall time.Duration // since the stage was opened
	churned  int           // dynamic children started so far
	fault    string        // the current fault
	bundles  []sup.Digest  // acknowledged uploads
	rotation rotation      // used only by churn
}

// Open starts a cluster and waits until it is ready; no supervisor is started.
func Open(ctx context.Context, o Options) (*Stage, error) {
	s, err := newStage(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := s.startCluster(ctx); err != nil {
		s.Abandon()
		return nil, err
	}
	return s, nil
}

// newStage prepares a cluster, and starts its consumers and watchers.
func newStage(ctx context.Context, o Options) (s *Stage, err error) {
	if o.Quiet == 0 {
		o.Quiet = o.Timing.Quiet()
	}
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	s = &Stage{Options: o, Rand: rand.New(rand.NewPCG(o.Seed, uint64(1+o.Turn))), journals: filepath.Join(o.Dir, "journals"),
		clocks: []history.Sync{{Mono: history.Now(), Wall: time.Now()}}, limits: make(map[string]history.Limit), around: make(map[string]bool)}
	if err := os.MkdirAll(s.journals, 0o755); err != nil {
		return nil, err
	}
	s.Journals = journal.NewReader(s.journals)
	if s.Register, err = register.Listen(); err != nil {
		return nil, err
	}
	nodes := cmp.Or(o.Nodes, 3)
	s.Cluster, err = cluster.New(cluster.Config{Binary: o.Binary, Dir: o.Dir, Nodes: nodes, Spare: maxNodes - nodes, Timing: o.Timing, FastFailover: o.FastFailover,
		Proxied: o.Proxied, Keeper: o.Keeper, Disks: o.Disks, Allow: []string{o.Child}, Uploads: true, Secrets: true,
		Volumes: true, LogLevel: o.LogLevel, Log: o.Log, OnExit: o.OnExit})
	if err != nil {
		return nil, errors.Join(err, s.Register.Close())
	}
	for _, n := range s.Cluster.Names() {
		s.Cluster.Node(n).Binary = o.Released
	}
	s.Client = s.Cluster.Client()
	watched, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	names := s.Cluster.All()
	for i, stale := range []bool{false, true} {
		slices.Reverse(names)
		c := &consumer{client: s.Cluster.Client(names...), stale: stale, name: fmt.Sprintf("consumer %d (stale reads: %v)", i+1, stale)}
		s.consumers = append(s.consumers, c)
		s.watchers.Go(func() { c.run(watched) })
	}
	s.stopStallWatch = s.watchStalls()
	if o.Now != nil {
		s.watchers.Go(func() { s.reportProgress(watched) })
	}
	if o.Proxied {
		s.watchers.Go(func() { s.watchBypasses(watched) })
	}
	return s, nil
}

func (s *Stage) startCluster(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := s.Cluster.Start(bounded); err != nil {
		return fmt.Errorf("the new cluster did not become ready: %w\n%s", err, s.tails(15))
	}
	return nil
}

// Spec is the child spec of a child that keeps a journal; args are for the child program.
func (s *Stage) Spec(id string, args ...string) map[string]any {
	return map[string]any{
		"id": id, "behavior": "exec", "shutdown_timeout": "2s",
		"args": []any{map[string]any{"command": s.Child, "args": append([]string{"-dir", s.journals, "-register", s.Register.Addr()}, args...)}},
	}
}

// StartSupervisor starts a one_for_one supervisor with round_robin placement; intensity nil = the default one.
func (s *Stage) StartSupervisor(ctx context.Context, name string, intensity *history.Limit, children ...map[string]any) error {
	manifest := map[string]any{"name": name, "strategy": "one_for_one", "selector": "round_robin", "children": children}
	if intensity != nil {
		manifest["restart_intensity"] = map[string]any{"max_restarts": intensity.Max, "within": intensity.Within.String()}
		s.limits[name] = *intensity
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	at := history.Now()
	if err := s.Client.StartSupervisor(ctx, manifest, s.key()); err != nil {
		return fmt.Errorf("start of supervisor %s: %w", name, err)
	}
	for _, c := range children {
		s.did(history.Op{Key: history.Key{Supervisor: name, Child: c["id"].(string)}, Kind: history.OpStart, Invoked: at,
			Returned: history.Now(), Outcome: history.OK, Attempts: 1})
	}
	return nil
}

// StartPool starts the supervisor Pool with its children: permanent ones and transient ones.
func (s *Stage) StartPool(ctx context.Context) error {
	var children []map[string]any
	for i := range PoolSize {
		c := s.Spec(fmt.Sprintf("w%d", i+1))
		if i%2 == 1 {
			c["restart"] = "transient"
		}
		children = append(children, c)
	}
	return s.StartSupervisor(ctx, Pool, nil, children...)
}

// Operate performs and records an operation on a child.
func (s *Stage) Operate(ctx context.Context, kind string, child history.Key, spec any) history.Op {
	op := s.Client.Operate(ctx, kind, child, spec, s.key())
	s.did(op)
	return op
}

// key makes an idempotency key.
func (s *Stage) key() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	return fmt.Sprintf("jepsen-%d-%d", s.Seed, s.requests)
}

func (s *Stage) did(op history.Op) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ops = append(s.ops, op)
	if op.Outcome != history.OK {
		s.Log("%s of %s: %s after %d attempts: %s", op.Kind, op.Key, op.Outcome, op.Attempts, op.Detail)
	}
}

// Wanted returns the children that clients have started and not tried to terminate.
func (s *Stage) Wanted() []history.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []history.Key
	for _, op := range s.ops {
		if op.Kind == history.OpStart && op.Outcome == history.OK && !op.Lost {
			out = append(out, op.Key)
		}
	}
	return slices.DeleteFunc(out, func(k history.Key) bool {
		return slices.ContainsFunc(s.ops, func(op history.Op) bool {
			return op.Key == k && op.Kind == history.OpTerminate && op.Outcome != history.Refused && !op.Lost
		})
	})
}

// Close drains the event consumers, stops the cluster and checks for leftovers. It returns the
// history even on error.
func (s *Stage) Close(ctx context.Context) (*history.History, error) {
	var errs []error
	bounded, cancel := context.WithTimeout(ctx, s.Timing.Recovery())
	s.heard = history.Now()
	if err := s.drain(bounded); err != nil {
		errs = append(errs, err)
	}
	cancel()
	s.stop()
	s.watchers.Wait()
	bounded, cancel = context.WithTimeout(ctx, s.Cluster.ShutdownTimeout+history.End)
	if err := s.Cluster.Stop(bounded); err != nil {
		errs = append(errs, err)
	}
	cancel()
	left, err := s.Cluster.Left()
	for _, l := range left {
		errs = append(errs, fmt.Errorf("left behind after a clean stop: %s", l))
	}
	h, err2 := s.history()
	errs = append(errs, err, err2, s.free())
	return h, errors.Join(errs...)
}

// Abandon kills the cluster and returns the history so far. After Close it does nothing.
func (s *Stage) Abandon() *history.History {
	s.stop()
	s.watchers.Wait()
	h, _ := s.history()
	s.free()
	return h
}

func (s *Stage) free() (err error) {
	s.freed.Do(func() {
		s.stopStallWatch()
		s.Client.Close()
		for _, c := range s.consumers {
			c.client.Close()
		}
		err = errors.Join(s.Cluster.Close(), s.Register.Close())
	})
	return err
}

func (s *Stage) history() (*history.History, error) {
	lives, err := s.Journals.Lives()
	trouble, err2 := s.Cluster.Trouble()
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &history.History{
		Timing: s.Timing, Seed: s.Seed, Rerun: s.Rerun, Nodes: s.Cluster.All(), Recoveries: s.recoveries, Lives: lives, Ops: slices.Clone(s.ops), Calls: slices.Clone(s.calls),
		Actions: s.Cluster.Actions(), Writes: s.Register.Writes(), Rounds: s.rounds, Limits: s.limits, Trouble: trouble, Heard: s.heard,
		Clocks: append(slices.Clone(s.clocks), history.Sync{Mono: history.Now(), Wall: time.Now()}), Stalled: s.maxStall,
	}
	for a := range s.around {
		h.Around = append(h.Around, a)
	}
	slices.Sort(h.Around)
	for _, c := range s.consumers {
		h.Streams = append(h.Streams, c.stream())
	}
	return h, errors.Join(err, err2)
}

// Keep saves the history and node logs of a failed run.
func (s *Stage) Keep(dir string, h *history.History, report string) error {
	if err := h.Save(dir); err != nil {
		return err
	}
	errs := []error{os.WriteFile(filepath.Join(dir, "report.txt"), []byte(report), 0o644)}
	for _, n := range s.Cluster.All() {
		b, err := os.ReadFile(s.Cluster.Node(n).LogFile)
		if errors.Is(err, os.ErrNotExist) {
			continue // it was never started
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, n+".log"), b, 0o644)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// tails returns the end of each node's log.
func (s *Stage) tails(lines int) string {
	text := ""
	for _, n := range s.Cluster.Names() {
		text += fmt.Sprintf("==== log of %s\n%s\n", n, s.Cluster.Node(n).Tail(lines))
	}
	return text
}
