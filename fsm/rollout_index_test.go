package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

var _ = addFeature(combinedFeature{invariant: func(g *scenario, _ Entry) func(Applied) {
	return func(Applied) { checkStepIndexes(g, g.s) }
}})

// checkStepIndexes compares every stepIndex, and the readers that use it, with a full scan.
func checkStepIndexes(t tb, s *State) {
	for sv := range s.supervisors.All() {
		x := sv.steps
		if x == nil {
			continue
		}
		queue := slices.Concat(x.queue...)
		for c := range sv.children.All() {
			if _, watched := x.watched[c.Key.Child]; c.unsettled() && !watched {
				t.Fatalf("%s is not watched", c.Key)
			}
			if x.watched[c.Key.Child] == turnAwaitsReport && (c.Turn == nil || c.Turn.Suspended || c.Step == nil || c.inStep(stepQueued) || c.inStep(stepDone)) {
				t.Fatalf("%s is counted as an active turn, but has no turn or step in progress: %s", c.Key, compact(c))
			}
			if c.inStep(stepQueued) && !slices.Contains(queue, c.Key.Child) {
				t.Fatalf("%s is missing from the queue", c.Key)
			}
		}
		current, obstacle := s.rolloutInfo(sv).Current, s.Obstacle(sv.record.Name)
		turns := s.turnsToCheck(sv)
		sv.steps = nil
		if !slices.Equal(turns, s.turnsToCheck(sv)) {
			t.Fatalf("the index of %s changes which turns are checked", sv.record.Name)
		}
		if !slices.Equal(current, s.rolloutInfo(sv).Current) || obstacle != s.Obstacle(sv.record.Name) {
			t.Fatalf("the index of %s changes what readers see", sv.record.Name)
		}
		sv.steps = x
	}
}

// TestStepIndexMatchesFullScan disturbs rollouts of wider supervisors than TestCombinedFeatures
// generates, and replays each log on a replica that uses no index.
func TestStepIndexMatchesFullScan(t *testing.T) {
	for n := range searchSize[uint64](5, 80, 1500) {
		seed := machine.FirstSeed() + n
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &scenario{generator: &generator{world: newWorldOf(t, format.Version), rng: rand.New(rand.NewPCG(seed, 0))}}
			replica := copyOf(t, g.s)
			replica.fullScans = true
			g.apply(*g.join("n1"), *g.join("n2"))
			g.ask(Command{ApplyManifest: &ApplyManifest{Spec: g.wideManifest()}})
			g.settle()
			for range 150 {
				g.commit(g.entryAfter(oneOf[int64](g, 0, 0, 1e9), *g.disturbRollout()))
				checkStepIndexes(t, g.s)
			}
			g.replayOn(replica)
			if !bytes.Equal(snapshot(t, g.s), snapshot(t, replica)) {
				t.Fatal("the replica without an index has diverged")
			}
		})
	}
}

// wideManifest returns up to four children or sets with random sizes, limits and dependencies.
func (g *scenario) wideManifest() sup.Spec {
	m := sup.Spec{Name: appName, Selector: sup.SpreadReplicas, Intensity: &sup.Intensity{MaxRestarts: 100, Within: 1e9}}
	for _, id := range scenarioIDs {
		c := g.worker(id)
		if g.oneIn(3) {
			setKeep(g, &c)
		}
		c.Count = oneOf(g, nil, new(2), new(5), new(9))
		c.Update = &sup.Update{MaxParallel: oneOf(g, nil, new(1), new(2), new(8)), MinHealthyTime: oneOf[sup.Duration](g, 0, 0, 1e9)}
		if len(m.Children) > 0 && g.oneIn(3) {
			c.After = []sup.ChildID{oneOf(g, m.Children...).ID}
		}
		if !g.oneIn(6) {
			m.Children = append(m.Children, c)
		}
	}
	return g.prepared(m)
}

// disturbRollout returns a command that begins, advances or interferes with a rollout.
func (g *scenario) disturbRollout() *Command {
	c, rec := oneOf(g, g.slots(placedChild)...), g.s.Supervisor(appName)
	switch k := g.rng.IntN(40); {
	case c == nil || k < 2:
		if n := oneOf(g, scenarioNodes...); !g.s.Node(n).Live() {
			return g.join(n)
		}
	case rec.Op == nil && k < 10:
		return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.wideManifest()}})
	case rec.Op == nil && k < 15:
		return g.request(Command{RollingRestart: &RollingRestart{Supervisor: appName}})
	case k == 15:
		return disconnectOrResume(g, c)
	case k == 16:
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError}}
	case k == 17:
		return g.request(Command{TerminateChild: &TerminateChild{Key: c.Key}})
	case k > 35:
		return &Command{Move: &Move{Key: c.Key, Inc: c.Inc, Force: g.oneIn(3)}}
	}
	if r := g.next(); r != nil {
		return &Command{Report: r}
	}
	return &Command{Tick: &Tick{}}
}

// rolloutShapes are the children of manifests with a large set "web".
var rolloutShapes = []struct{ name, children string }{
	{"default", `{"id": "web", "command": "/$V", "count": %d}`},
	{"max_parallel=1", `{"id": "web", "command": "/$V", "count": %d, "update": {"max_parallel": 1}}`},
	{"after", `{"id": "db", "command": "/db"}, {"id": "web", "command": "/$V", "count": %d, "after": ["db"]}`},
}

// beginLargeRollout starts v1 on one node and applies v2.
func beginLargeRollout(t testing.TB, children string, count int) *world {
	w, children := newWorld(t), fmt.Sprintf(children, count)
	w.register("n1")
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
	w.startAll()
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v2")}})
	if !w.s.Supervisor(appName).rolling() {
		t.Fatal("no rollout is running")
	}
	return w
}

// replaceReplica reports the stop of web.i and the start of its successor, in two entries.
func replaceReplica(s *State, i int) {
	c := s.Child(key(appName, sup.ChildID(fmt.Sprint("web.", i))))
	s.Apply(s.index+1, Entry{
		Commands:   []Command{{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitShutdown}}},
		Placements: []Placement{{Key: c.Key, Node: c.Node, Session: c.Session}},
	})
	s.Apply(s.index+1, Entry{Commands: []Command{{Report: &Report{Key: c.Key, Inc: s.Child(c.Key).Inc, Kind: ReportRunning}}}})
}

func TestReplacementSkipsSettledChildren(t *testing.T) {
	for _, shape := range rolloutShapes {
		t.Run(shape.name, func(t *testing.T) {
			s := beginLargeRollout(t, shape.children, 40).s
			// Visiting this record panics: it is queued on a node that does not exist.
			last := s.Child(key(appName, "web.40"))
			s.supervisors.Get(appName).replicas.remove(last) // awaitedSibling samples the members
			last.Node = "unknown"
			replaceReplica(s, 1)
			if done := s.Supervisor(appName).Rollout.Done; done != 1 {
				t.Errorf("%d replicas are done, want 1", done)
			}
		})
	}
}

func TestRolloutEntryDoesNotVisitEveryChild(t *testing.T) {
	w := beginLargeRollout(t, rolloutShapes[0].children, 1100)
	// Visiting this record panics: it claims a turn that it does not have.
	w.s.Child(key("app", "web.1000")).Step = &Step{State: stepActive}
	w.s.Apply(w.s.Index()+1, Entry{Commands: []Command{{Tick: &Tick{}}}})
	if n := len(w.s.supervisors.Get("app").steps.watched); n != sup.MaxAtOnce {
		t.Errorf("%d children are watched, want the %d that hold a turn", n, sup.MaxAtOnce)
	}
}

// BenchmarkRolloutEntry measures what pacing adds to every entry while a large set is rolled.
func BenchmarkRolloutEntry(b *testing.B) {
	w := beginLargeRollout(b, rolloutShapes[0].children, 10_000)
	for b.Loop() {
		w.s.Apply(w.s.Index()+1, Entry{Commands: []Command{{Tick: &Tick{}}}})
	}
}

// BenchmarkReplaceReplica replaces one replica of a large set, with one report per entry.
func BenchmarkReplaceReplica(b *testing.B) {
	const count = 10_000
	for _, shape := range rolloutShapes {
		b.Run(shape.name, func(b *testing.B) {
			var s *State
			for i := 0; b.Loop(); i = (i + 1) % count {
				if i == 0 {
					b.StopTimer()
					s = beginLargeRollout(b, shape.children, count).s
					b.StartTimer()
				}
				if replaceReplica(s, i+1); s.Supervisor(appName).Rollout.Done != i+1 {
					b.Fatalf("replica %d was not replaced", i+1)
				}
			}
		})
	}
}
