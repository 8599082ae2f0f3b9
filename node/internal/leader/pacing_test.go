package leader

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/timeleft"
	sup "github.com/supnode/supnode/supervisor"
)

const timelyLeft, lateLeft = 2500 * ms, 2000 * ms

// withLateNode returns a cluster in which n2 is late, and more than four orders are a bulk operation.
func withLateNode(t *testing.T) *world {
	w := newWorld(t)
	w.member("n1")
	w.member("n2")
	w.lead(func(c *Config) { c.Most = 64 })
	w.up("n1")
	w.up("n2")
	w.renewBoth(lateLeft)
	return w
}

// renewBoth lets a renewal interval pass, and grants a timely renewal of n1 and a renewal of n2.
func (w *world) renewBoth(left int64) {
	w.run(500 * ms)
	w.step(w.renewal("n1", timelyLeft), w.renewal("n2", left))
	w.step(Confirmed{Round: w.m.confirms.lastID})
}

func (w *world) startMany(name sup.Name, sel *sup.Selector, n int) {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprint("c", i)
	}
	w.ask(start(name, sel, ids...))
	w.settle()
}

// wantOrdered checks how many incarnations a node has been told to start.
func (w *world) wantOrdered(n sup.NodeName, want int, when string) {
	w.t.Helper()
	distinct := map[string]bool{}
	for _, sp := range w.spawns(w.acts, n) {
		distinct[fmt.Sprint(sp.Key, sp.Inc)] = true
	}
	w.want(len(distinct) == want, "%s, %s has got %d starts, want %d", when, n, len(distinct), want)
}

func TestF3RenewalsReleaseStarts(t *testing.T) {
	w := withLateNode(t)
	w.startMany("a", sup.RoundRobin, 60)
	w.wantOrdered("n1", 30, "beside a late node")
	for i, step := range []struct {
		renewals int
		left     int64
		ordered  int
	}{{5, lateLeft, 0}, {1, lateLeft, 2}, {6, lateLeft, 6}, {6, lateLeft, 10}, {1, timelyLeft, 14}, {1, timelyLeft, 22}, {1, timelyLeft, 30}} {
		for range step.renewals {
			w.renewBoth(step.left)
		}
		w.wantOrdered("n2", step.ordered, fmt.Sprint("after step ", i))
	}
	w.startMany("b", sup.OnNode("n2"), 10)
	w.wantOrdered("n2", 30, "just after its recovery")
	for range 6 * pacedLeases {
		w.renewBoth(timelyLeft)
	}
	w.startMany("c", sup.OnNode("n2"), 10)
	w.wantOrdered("n2", 50, "long after its recovery")
}

func TestF3SlowNetworkIsNotLate(t *testing.T) {
	w := withLateNode(t)
	w.renewBoth(timeleft.Urgent(w.st.Lease(), timelyLeft))
	w.startMany("a", sup.OnNode("n2"), 10)
	w.wantOrdered("n2", 10, "on a slow network")
	w.renewBoth(timeleft.Urgent(w.st.Lease(), lateLeft))
	w.startMany("b", sup.OnNode("n2"), 10)
	w.wantOrdered("n2", 10, "when it is also late")
}

func TestF3BatchesOfALargeClusterAreNotTiny(t *testing.T) {
	m := New(Config{}, 0, fsm.New())
	for _, c := range []struct{ nodes, step int }{{4, 128}, {32, 16}, {1000, 16}} {
		m.liveSessions = c.nodes
		if got := m.batchStep(); got != c.step {
			t.Errorf("with %d nodes, batches grow by %d, want %d", c.nodes, got, c.step)
		}
	}
}

func TestF3MissingRenewalHoldsStarts(t *testing.T) {
	w := withLateNode(t)
	w.run(750 * ms)
	w.startMany("a", sup.OnNode("n1"), 10)
	w.wantOrdered("n1", 0, "without a renewal")
	w.up("n1")
	w.renew("n1", timelyLeft)
	w.wantOrdered("n1", 4, "after a renewal on a new stream")
}

func TestF3SmallStartsRestartsAndFailoversPass(t *testing.T) {
	w := withLateNode(t)
	w.member("n3")
	w.up("n3")
	w.startMany("small", sup.RoundRobin, 3)
	w.wantOrdered("n2", 1, "in a small start")
	w.running()
	w.ask(fsm.Command{Drain: &fsm.Drain{Node: "n1"}})
	w.startMany("bulk", sup.OnNode("n2"), 10)
	w.down("n3")
	w.step(Probed{Node: "n3", Session: w.session["n3"], Refused: true})
	w.settle()
	w.wantOrdered("n2", 2, "after a failover")
	w.report(key("small", "c1"), fsm.ReportEnded, sup.ExitError)
	w.settle()
	w.wantOrdered("n2", 3, "after a crash")
}
