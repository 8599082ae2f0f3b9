package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"

	sup "github.com/supnode/supnode/supervisor"
)

// Options of a run.
type Options struct {
	Trace  io.Writer   // the history's text; nil = none
	Mutant string      // the rule to disable; empty = none
	Tune   func(*Plan) // changes the plan that the seed made
}

// Result is how a history ended.
type Result struct {
	Seed      uint64
	Sum       uint64 // the trace's fingerprint
	Virtual   int64  // simulated ns
	Violation error  // nil: every invariant held
	Plan      Plan
	Stats     Stats
}

// Stats counts the events of a history, so that tests can check their coverage.
type Stats struct {
	Events, Commits, Elections, Spawns, Acked, Reads  int
	Lapses, NodeDowns, Moves, Fenced, Exits, Restores int
	Refused                                           int   // writes that the fenced register refused
	Gap                                               int64 // the smallest margin in ns between a session's last fenced exit and its expiry (L2)
	Faults                                            [faultKinds]int
	Counted, Exceeded, Shutdowns, Changes             int // counted restarts, intensities exceeded, auto-shutdowns, manifests applied
	Bound, Chosen                                     int // starts of children with max_per_node, with a custom selector
	Levels                                            int // runs in subtrees that were checked when another child started or stopped
	Rounds                                            int // confirmation rounds
	Relayed                                           int // streams opened through a relay
	Panics                                            int // node crashes caused by a child (S46)
	Joins, Recoveries, Upgrades                       int // server promotions, recoveries, upgrades
	Parts, Carried                                    int // parts of manifests, continuation entries (F1)
	Groups, Resumed, Ordered                          int // counted group restarts, operations inherited by a new leader, starts and stops whose order was checked
	Resumes, Abandons, Releases                       int // of keep commands
	Runs, NightlyRuns                                 int // of scheduled children
	Messages                                          int // durable messages handled
	Wakes                                             int // activations by alarms
	Rollouts, Turns                                   int // of services
	Execs                                             int // restarts in place
	Crashes, Continued                                int // crashes beside a keeper, and those whose session continued
	CopiesRefused                                     int // processes that were refused as copies
	ShutdownStops                                     int // stops whose order was checked during a cluster shutdown
}

// recordMargin records the margin between a session's last fenced exit and its timeout.
func (s *Stats) recordMargin(gap int64) {
	if s.Gap == 0 || gap < s.Gap {
		s.Gap = max(gap, 1)
	}
}

func (s *Stats) add(t Stats) {
	if t.Gap > 0 {
		s.recordMargin(t.Gap)
	}
	s.Events += t.Events
	s.Commits += t.Commits
	s.Elections += t.Elections
	s.Spawns += t.Spawns
	s.Acked += t.Acked
	s.Reads += t.Reads
	s.Lapses += t.Lapses
	s.NodeDowns += t.NodeDowns
	s.Moves += t.Moves
	s.Fenced += t.Fenced
	s.Exits += t.Exits
	s.Restores += t.Restores
	s.Refused += t.Refused
	s.Rounds += t.Rounds
	s.Relayed += t.Relayed
	s.Runs += t.Runs
	s.NightlyRuns += t.NightlyRuns
	s.Wakes += t.Wakes
	s.Messages += t.Messages
	s.Execs += t.Execs
	s.Crashes += t.Crashes
	s.Continued += t.Continued
	s.CopiesRefused += t.CopiesRefused
	s.Panics += t.Panics
	s.ShutdownStops += t.ShutdownStops
	s.Resumes += t.Resumes
	s.Abandons += t.Abandons
	s.Releases += t.Releases
	s.Rollouts += t.Rollouts
	s.Turns += t.Turns
	s.Joins += t.Joins
	s.Recoveries += t.Recoveries
	s.Upgrades += t.Upgrades
	s.Parts += t.Parts
	s.Carried += t.Carried
	s.Groups += t.Groups
	s.Resumed += t.Resumed
	s.Counted += t.Counted
	s.Exceeded += t.Exceeded
	s.Shutdowns += t.Shutdowns
	s.Changes += t.Changes
	s.Ordered += t.Ordered
	s.Levels += t.Levels
	s.Bound += t.Bound
	s.Chosen += t.Chosen
	for i := range s.Faults {
		s.Faults[i] += t.Faults[i]
	}
}

// World is a running simulation.
type World struct {
	seed  uint64
	rng   *rand.Rand
	style *rand.Rand // a separate generator for supervision settings
	now   int64      // true time, ns
	heap  eventHeap
	seq   uint64
	turn  int // events at this very instant
	done  bool
	plan  Plan
	trace trace
	stats Stats

	mutant          mutation
	schedules       schedules
	deadly          nodeCrasher
	rebuild         rebuild
	calm            bool  // faults are over
	lastFault       int64 // true time of the latest fault
	oldLeasesEnd    int64 // true time until which leases from before a restore may last
	disks, clusters int   // so far
	hosts           []*host
	raft            raftLog
	net             network
	ledger          ledger
	people          []*client
	services        []*service
	perNode         perNode
	sleepers        []*sleeper
	isolated        *host // cut off by operatePair
	pairVersion     int
	firstVersion    int                    // of the first Bootstrap, or 0
	asks            []*clientRequest       // every request, for failure reports
	restartSteps    map[sup.Session]uint64 // the newest that was committed
	timedOut        map[sup.NodeName]bool  // nodes that have not registered since their session timed out
	ids             uint64
}

// violation ends a history.
type violation struct{ error }

// fail ends the history: an invariant is broken.
func (w *World) fail(invariant, format string, args ...any) {
	panic(violation{fmt.Errorf("%s at %.6fs: %s", invariant, float64(w.now)/1e9, fmt.Sprintf(format, args...))})
}

// Run simulates one history.
func Run(seed uint64, o Options) (r Result) {
	w := newWorld(seed, o)
	defer func() {
		switch p := recover().(type) {
		case nil:
		case violation:
			r.Violation = p.error
		default:
			r.Violation = fmt.Errorf("panic at %.6fs: %v\n%s", float64(w.now)/1e9, p, debug.Stack())
		}
		r.Seed, r.Sum, r.Virtual, r.Plan, r.Stats = seed, w.trace.sum, w.now, w.plan, w.stats
		if r.Violation != nil {
			w.tracef("VIOLATION: %v", r.Violation)
		}
	}()
	w.begin()
	for !w.done {
		if len(w.heap) == 0 {
			return Result{Violation: errors.New("no events are scheduled")}
		}
		e := w.heap.pop()
		if e.at > w.now {
			w.turn = 0
		}
		if w.turn++; w.turn > maxTurn {
			w.fail("bound", "more than %d events at one instant", maxTurn)
		}
		w.now = e.at
		w.stats.Events++
		w.trace.num(uint64(e.at)<<8 | uint64(e.tag))
		e.do()
	}
	return r
}

// maxTurn bounds the events of one instant: a machine that asks to be woken in the past spins.
const maxTurn = 20_000

func newWorld(seed uint64, o Options) *World {
	w := &World{seed: seed, rng: rand.New(rand.NewPCG(seed, 0x5eed)), style: rand.New(rand.NewPCG(seed, 0x7374796c65))}
	w.restartSteps = map[sup.Session]uint64{}
	w.timedOut = map[sup.NodeName]bool{}
	w.trace.out = o.Trace
	w.trace.num(seed)
	w.plan = draw(w.rng)
	w.plan.drawOperations(seed)
	w.plan.drawRules(seed)
	w.plan.drawMost(seed)
	w.plan.drawRelay(seed)
	w.plan.drawVersion(seed)
	w.plan.drawRenewals(seed)
	if o.Tune != nil {
		o.Tune(&w.plan)
	}
	w.mutant = newMutation(o.Mutant)
	w.ledger = newLedger(w)
	w.net = newNetwork(w)
	return w
}

// begin schedules the hosts, clients, faults and final healing.
func (w *World) begin() {
	if w.tracing() {
		w.tracef("plan: %s", w.plan)
	}
	for i := range w.plan.Voters + w.plan.Plain {
		w.hosts = append(w.hosts, newHost(w, i))
		w.hosts[i].disk.runs = i < w.plan.Voters
	}
	w.raft.begin(w)
	for _, h := range w.hosts {
		h.bootIn(w.upTo(300 * millisecond))
	}
	for i := range w.plan.Clients {
		w.people = append(w.people, newClient(w, i))
	}
	w.beginKeep()
	w.beginSchedules()
	w.beginAlarms()
	w.beginMessages()
	w.beginRollouts()
	w.planShutdown()
	w.planLineage()
	w.beginFaults()
	if w.plan.Silence > 0 {
		w.silenceAgents()
	}
	if w.plan.CutLinks {
		w.cutLeaderLinks()
	}
	w.at(w.plan.Until, tagWatch, w.heal)
}

// at schedules an event.
func (w *World) at(t int64, tag tag, do func()) {
	if t < w.now {
		t = w.now
	}
	w.seq++
	w.heap.push(event{t, w.seq, tag, do})
}

// after schedules an event d from now.
func (w *World) after(d int64, tag tag, do func()) { w.at(w.now+d, tag, do) }

// every repeats do until it returns false.
func (w *World) every(d int64, tag tag, do func() bool) {
	w.after(d, tag, func() {
		if do() {
			w.every(d, tag, do)
		}
	})
}

// id returns a number that is unique in this history.
func (w *World) id() uint64 { w.ids++; return w.ids }

// upTo draws a span in [0, d].
func (w *World) upTo(d int64) int64 {
	if d <= 0 {
		return 0
	}
	return w.rng.Int64N(d + 1)
}

// between draws a span in [lo, hi].
func (w *World) between(lo, hi int64) int64 { return lo + w.upTo(hi-lo) }

// late returns a random timer delay, biased towards the maximum.
func (w *World) late() int64 {
	if w.plan.Jitter > 2*millisecond && w.percent(40) {
		return w.plan.Jitter
	}
	return w.between(1, w.plan.Jitter)
}

// percent returns true with a probability of p percent.
func (w *World) percent(p int) bool { return p > 0 && w.rng.IntN(100) < p }

// pick draws one of s.
func pick[T any](w *World, s []T) T { return s[w.rng.IntN(len(s))] }
