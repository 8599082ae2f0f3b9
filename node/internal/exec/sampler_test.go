package exec

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

type processes = []guardian.ProcessSnapshot

func TestCPUBetween(t *testing.T) {
	before := processes{{PID: 1, CPU: 10}, {PID: 2, CPU: 100}}
	for name, after := range map[string]processes{
		"both ran":           {{PID: 1, CPU: 12}, {PID: 2, CPU: 103}},
		"worker was reaped":  {{PID: 1, CPU: 12, ChildCPU: 103}},
		"orphan exited":      {{PID: 1, CPU: 15}},
		"short-lived worker": {{PID: 1, CPU: 10, ChildCPU: 5}, {PID: 2, CPU: 100}},
		"PID was reused":     {{PID: 1, CPU: 10, ChildCPU: 100}, {PID: 2, Start: 9, CPU: 5}},
	} {
		if got := cpuBetween(before, after); got != 5 {
			t.Errorf("%s: got %d, want 5", name, got)
		}
	}
}

func TestF3BusyNodeSamplesLessOften(t *testing.T) {
	const scan = 100 * time.Millisecond
	for busy, want := range map[bool]time.Duration{false: scan, true: 10 * scan} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var began []time.Time
			s := &sampler{trees: newTrees(), snapshot: func() []guardian.CommandSnapshot {
				if began = append(began, time.Now()); len(began) == 2 {
					cancel()
				}
				time.Sleep(scan)
				return nil
			}}
			s.run(ctx, &hostSampler{proc: t.TempDir()}, func() bool { return busy })
			if got := began[1].Sub(began[0]) - sampleInterval; got != want {
				t.Errorf("busy is %t: a scan and its rest took %s, want %s", busy, got, want)
			}
		})
	}
}

func TestSamplerIsBounded(t *testing.T) {
	s := &sampler{trees: newTrees()}
	now := time.Now()
	const commands, samples = 2 * maxTrees, 2 * historyLength
	for i := range samples {
		var all []guardian.CommandSnapshot
		for n := range commands {
			all = append(all, guardian.CommandSnapshot{
				Key: sup.Key{Supervisor: sup.Name(fmt.Sprintf("s%d/sub", n)), Child: "c"},
				Processes: processes{
					{PID: 1, CPU: time.Duration(i) * time.Second, Resident: 11, Shared: 10}, {PID: 2, Resident: 12, Shared: 10},
				},
			})
		}
		now = now.Add(2 * time.Second)
		s.record(now, all)
		s.commands[all[1].Key].appendHistory()
	}
	if len(s.trees) != maxTrees+1 || s.trees[otherTrees].memory != 13*maxTrees {
		t.Errorf("%d series, others: %+v", len(s.trees), s.trees[otherTrees])
	}
	if u := s.query("n1", sup.UsageQuery{Limit: 3}); len(u.Commands) != 3 || u.Nodes[0].CPU != commands/2 {
		t.Errorf("top 3: %+v", u)
	}
	if u := s.query("n1", sup.UsageQuery{Supervisor: "s1"}); len(u.Commands) != 1 {
		t.Errorf("tree s1: %+v", u)
	}
	c := s.query("n1", sup.UsageQuery{Supervisor: "s1/sub", Child: "c", History: true}).Commands[0]
	if len(c.History) != historyLength || c.CPUSeconds != samples-1 || c.MemoryBytes != 13 {
		t.Errorf("%+v", c)
	}
	if s.record(now.Add(2*treeRetention), nil); len(s.trees) != 1 || len(s.commands) != 0 {
		t.Errorf("%d series and %d commands remain", len(s.trees), len(s.commands))
	}
}

func TestSmallAppDoesNotSampleAFullNode(t *testing.T) {
	for others, want := range map[int]int{3: 1, 3000: 0} {
		all := []guardian.CommandSnapshot{{Key: sup.Key{Supervisor: "small/sub", Child: "web"}}}
		for n := range others {
			all = append(all, guardian.CommandSnapshot{Key: sup.Key{Supervisor: "large", Child: sup.ChildID(fmt.Sprint(n))}})
		}
		scans := 0
		s := &sampler{trees: newTrees(), snapshot: func() []guardian.CommandSnapshot {
			scans++
			return all
		}}
		s.record(time.Now().Add(-2*minSampleInterval), all)
		u := s.query("n1", sup.UsageQuery{Supervisor: "small"})
		if len(u.Commands) != 1 || scans != want {
			t.Errorf("beside %d commands, a query found %d with %d scans, want 1 with %d", others, len(u.Commands), scans, want)
		}
	}
}
