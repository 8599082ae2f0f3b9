package leader

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestLargeClusterStaggersAgents(t *testing.T) {
	for nodes, want := range map[int]int64{99: 0, 200: 100 * ms, 2000: 500 * ms} {
		w := newWorld(t)
		server := w.registration("n2")
		server.Voter = true
		registrations := []fsm.Command{{Register: server}}
		for i := range nodes - 2 {
			registrations = append(registrations, fsm.Command{Register: w.registration(sup.NodeName(fmt.Sprint("n", i+4)))})
		}
		w.session["n2"] = w.apply(fsm.Entry{Commands: registrations}).Results[0].Session
		w.member("n3")
		w.lead()
		w.ready("n2", "n3")
		w.want((len(w.grants(w.acts, "n3")) == 0) == (want > 0), "%d nodes: only a large cluster may batch an urgent renewal", nodes)
		w.run(want / 20)
		probes := func(acts []Action) int { return len(of[Probe](acts)) + len(of[Inquiry](acts)) }
		acts := w.seen()
		w.want(w.grants(acts, "n2")[0].Stagger == 0, "%d nodes: a server is staggered", nodes)
		got := w.grants(acts, "n3")[0].Stagger
		w.want(got == want, "%d nodes: stagger is %d, want %d", nodes, got, want)
		if want > 0 {
			w.want(probes(acts) == 1, "%d nodes: %d immediate probes, want only the server's", nodes, probes(acts))
			w.run(4 * want)
			later := probes(w.seen())
			w.want(later == nodes-2, "%d nodes: %d later probes, want one per silent agent", nodes, later)
		}
	}
}

func TestFormerAgentsAddNoStagger(t *testing.T) {
	w := newWorld(t)
	var registrations []fsm.Command
	for i := range 200 {
		registrations = append(registrations, fsm.Command{Register: w.registration(sup.NodeName(fmt.Sprint("former", i)))})
	}
	w.apply(fsm.Entry{Commands: registrations})
	w.member("n2")
	w.lead()
	w.ready("n2")
	for range 12 { // the others time out
		w.renew("n2", 2*second)
		w.run(500 * ms)
	}
	grants := w.grants(w.seen(), "n2")
	first, last := grants[0].Stagger, grants[len(grants)-1].Stagger
	w.want(first == 100*ms && last == 0, "the stagger is %d with 200 more agents, and %d once they are down", first, last)
}

func TestDigestMatchesOnlyRunningSlots(t *testing.T) {
	w := newWorld(t)
	w.member("n2")
	w.lead()
	w.ready("n2")
	w.ask(start("s", sup.RoundRobin, "a", "b"))
	w.settle()
	inc := w.st.Child(key("s", "a")).Inc
	starting := 2
	matches := func(inc sup.Incarnation, children ...string) bool {
		h := &lease.Hello{Node: "n2", ID: "id-n2", Gen: 1, Session: w.session["n2"], Settings: w.st.Settings()}
		for _, c := range children {
			h.Digest.Add(key("s", c), inc)
		}
		acts := w.from("n2", lease.FromAgent{Hello: h})
		spawns := len(w.spawns(acts, "n2"))
		w.want(spawns == starting, "%d spawns follow a digest, want one per starting slot, %d", spawns, starting)
		return w.frames(acts, "n2")[0].Welcome.Matched
	}
	w.want(!matches(inc, "a", "b"), "matched slots that are still starting")
	w.want(len(w.spawns(w.up("n2"), "n2")) == 2, "the full list did not restore the orders")
	w.running()
	w.settle()
	starting = 0
	w.want(matches(inc, "b", "a"), "equal sets did not match")
	w.want(!matches(inc, "a") && !matches(inc, "a", "b", "c"), "matched a different set")
	inc.Index++
	w.want(!matches(inc, "a", "b"), "matched different incarnations")
	inc.Index--
	w.ask(fsm.Command{TerminateChild: &fsm.TerminateChild{Key: key("s", "a")}})
	w.settle()
	w.seen()
	w.want(!matches(inc, "a", "b"), "matched a slot that is stopping")
	w.want(len(w.stops(w.seen(), "n2")) == 1, "the stop order waits for the list")
}
