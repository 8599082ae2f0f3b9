package fsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/property"
	"pgregory.net/rapid"
)

func recovery(s *State) Recovery {
	return Recovery{Cluster: "new", Node: "n1", ID: "id-n1", Raft: "disk", Index: s.index + 3, Gen: 4, Wall: s.wall}
}

// Q1, Q4: a cluster recovered from any state is held until the previous leases expire, and then
// converges. The backup may be old.
func TestEveryStateCanBeRecovered(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		g := &generator{world: newWorld(rt), rt: rt, seen: tally{}}
		g.register("n1")
		g.startWithGroup()
		for range rapid.IntRange(0, 100).Draw(rt, "steps") {
			g.step()
		}
		var before []sup.Name
		for rec := range g.s.Supervisors() {
			before = append(before, rec.Name)
		}
		r := recovery(g.s)
		r.Wall += int64(time.Duration(rapid.IntRange(0, 30*24).Draw(rt, "hours old")) * time.Hour)
		if err := g.s.Recover(r); err != nil {
			rt.Fatal(err)
		}
		if !g.s.onHold {
			rt.Fatal("the recovered state is not on hold, want it held")
		}
		if g.s.lostSlots > 0 {
			rt.Fatalf("the recovered state has %d lost slots, want 0", g.s.lostSlots)
		}
		if g.s.gen < 5 {
			rt.Fatalf("the recovered state has the generation %d, want at least 5", g.s.gen)
		}
		for _, name := range before {
			if g.s.Supervisor(name) == nil {
				rt.Fatalf("supervisor %s is gone", name)
			}
		}
		g.reboot()
		g.checkConverges()
	})
}

// Q3: the state records the clusters it was recovered from and the servers still to be replaced.
func TestRecoveredStateRecordsLostServers(t *testing.T) {
	w := newWorld(t)
	for _, n := range []sup.NodeName{"n1", "n2", "n3", "a1"} {
		w.register(n)
	}
	w.apply(Command{Servers: &Servers{List: []Server{{"n1", "id-n1"}, {"n2", "id-n2"}, {"n3", "id-n3"}}}})
	r := recovery(w.s)
	r.Other = "disk's"
	if err := w.s.Recover(r); err != nil {
		t.Fatal(err)
	}
	w.reboot()
	switch {
	case w.s.Cluster() != "new":
		t.Errorf(`Cluster() = %q after the recovery, want "new"`, w.s.Cluster())
	case !w.s.CameFrom("c") || !w.s.CameFrom("disk's") || w.s.CameFrom("new"):
		t.Errorf(`the former clusters are %+v, want "c" and "disk's" but not "new"`, w.s.former)
	}
	switch {
	case w.s.Node("n2") != nil:
		t.Error("the lost server n2 is still a node, want it removed")
	case w.s.Node("a1") == nil:
		t.Error("the agent a1 was removed, want it kept")
	case !slices.Equal(w.s.Servers(), []Server{{"n1", "disk"}}):
		t.Errorf(`Servers() = %v, want only n1 with the ID "disk"`, w.s.Servers())
	}
	if !w.s.WasServer("n2") || !w.s.WasServer("n3") || w.s.WasServer("a1") || w.s.WasServer("n1") {
		t.Errorf("the former clusters are %+v, want WasServer for n2 and n3 but not for a1 or n1", w.s.former)
	}
	w.apply(Command{Servers: &Servers{List: []Server{{"n1", "disk"}, {"n2", "new"}}}})
	if w.s.WasServer("n2") || !w.s.WasServer("n3") {
		t.Errorf("lost servers after n2 returned: %+v", w.s.former)
	}
	if err := New().Recover(recovery(New())); err == nil {
		t.Error("recovered a cluster that was never bootstrapped")
	}
}

// A version 1 state does not record when it was held, so that it matches older servers.
func TestHoldHasTimestampSinceVersion2(t *testing.T) {
	for version, want := range map[int]int64{1: 0, 2: testClock + 5} {
		w := newWorldOf(t, version)
		w.s.Apply(w.s.Index()+1, Entry{Clock: testClock + 5, Wall: int64(time.Hour), Commands: []Command{{Bump: &Bump{Gen: 2}}}})
		w.s.Apply(w.s.Index()+1, Entry{Clock: testClock + 5 + int64(7*time.Second), Wall: int64(2*time.Hour + 7*time.Second)}) // the leader was elected an hour later
		w.reboot()
		if says, want := w.s.WhyHeld(), map[int]string{1: "77 s after the leader was elected", 2: "at 02:01:16Z"}[version]; !strings.HasSuffix(says, want) {
			t.Errorf("version %d: %s, want %s", version, says, want)
		}
		if at := w.s.HeldAt(); !w.s.Held() || at != want {
			t.Errorf("version %d: held %t at %d, want %d", version, w.s.Held(), at, want)
		}
		w.apply(Command{Released: &Released{Gen: 2}})
		if at := w.s.HeldAt(); w.s.Held() || at != 0 {
			t.Errorf("version %d: released, and held at %d", version, at)
		}
	}
}
