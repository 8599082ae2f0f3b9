package leader

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// The next part is proposed once this server has applied the previous part and the other servers the
// one before that.
func TestF1OnePartIsInFlight(t *testing.T) {
	w := newWorld(t)
	w.member("n1")
	r := w.registration("n2")
	r.Voter = true
	w.session["n2"] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: r}}}).Results[0].Session
	w.lead(func(c *Config) { c.Most = 1 })
	w.ready("n1", "n2")
	w.seen()
	carried := func() (n int) {
		for _, p := range w.log {
			for _, c := range p.Entry.Commands {
				if c.CarryOn != nil {
					n++
				}
			}
		}
		return n
	}
	w.ask(start("a", sup.RoundRobin, "c1", "c2", "c3", "c4", "c5"))
	w.want(carried() == 0, "something is left over before the start is applied")
	w.settle()
	asked := of[CatchUp](w.seen())
	w.want(len(asked) == 1 && len(asked[0].Servers) == 1 && asked[0].Servers[0] == "n2",
		"the leader asked for the catch-ups %v, want one that names only n2", asked)
	w.want(w.st.Unfinished(), "all parts were proposed before n2 applied any")
	there := w.st.Counts("a").Specs
	w.step(Tick{})
	w.settle()
	w.want(w.st.Counts("a").Specs == there, "a part was proposed before n2 caught up")
	for i := 0; w.st.Unfinished(); i++ {
		w.want(i < 10, "the batch never finishes")
		asked = append(asked, of[CatchUp](w.seen())...)
		w.step(CaughtUp{Index: asked[len(asked)-1].Index})
		w.want(carried() <= 1, "%d parts are under way", carried())
		w.settle()
	}
	w.want(w.st.Counts("a").Specs == 5, "there are %d children", w.st.Counts("a").Specs)
}

// A manifest too large for one entry is staged in parts, unless it would be rejected.
func TestF1LargeManifestIsStaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, 2*time.Millisecond, "n1", "n2", "n3")
		var names []string
		for i := range MaxPlacements + 1 {
			names = append(names, fmt.Sprint("c", i))
		}
		c := start("a", sup.RoundRobin, names...)
		manifest := weak.Make(&c.StartSupervisor.Spec.Children[0])
		if res := r.ask("k", c); res.Status != fsm.Pending {
			t.Fatalf("result %+v", res)
		}
		time.Sleep(5 * time.Second)
		r.log.View(func(s *fsm.State) {
			if n := s.Counts("a").Active; n != len(names) || s.Staged("k") != 0 {
				t.Errorf("%d of %d run, %d are staged", n, len(names), s.Staged("k"))
			}
		})
		if runtime.GC(); manifest.Value() != nil {
			t.Error("the leader still holds the request's manifest")
		}
		if res := r.ask("again", start("a", nil, names...)); res.Problem == nil || res.Problem.Code != sup.CodeDuplicateSupervisor {
			t.Errorf("a second one: %+v", res)
		}
		r.log.View(func(s *fsm.State) {
			if n := s.Staged("again"); n != 0 {
				t.Errorf("%d children of it are staged", n)
			}
		})
		if err := r.over(); err != nil {
			t.Errorf("ended with %v", err)
		}
	})
}

func TestPartsWaitForReportBacklog(t *testing.T) {
	m := New(Config{}, 0, fsm.New())
	part := newItem(fsm.Command{Stage: &fsm.Stage{}}, 0)
	m.st, m.parts.waiting, m.queues.agents = fsm.New(), []*item{part}, make([]*item, MaxReports/2)
	if m.nextPart() != nil {
		t.Fatal("a part was proposed ahead of a large backlog of reports")
	}
	if m.queues.agents = m.queues.agents[:MaxCommands]; m.nextPart() != part {
		t.Error("a backlog of one entry delayed a part")
	}
}
