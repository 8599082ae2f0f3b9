package fsm

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// The wall clock is only for display. Stepping it by hours in either direction changes timestamps but
// no decision.
func TestWallClockStepAffectsOnlyDisplayedTimes(t *testing.T) {
	steps := []int64{0, int64(time.Hour), -int64(240 * time.Hour), 1, -int64(time.Minute), -testWall, int64(87600 * time.Hour)}
	for _, name := range wallScripts {
		t.Run(name, func(t *testing.T) {
			steady, stepped := New(), New()
			for i, b := range playScript(t, name).log {
				e, err := Decode(b)
				if err != nil {
					t.Fatal(err)
				}
				want := steady.Apply(uint64(i+1), e)
				e.Wall += steps[i%len(steps)]
				if diff := cmp.Diff(want, stepped.Apply(uint64(i+1), e)); diff != "" {
					t.Fatalf("entry %d:\n%s", i+1, diff)
				}
			}
			if diff := cmp.Diff(shown(steady), shown(stepped)); diff != "" {
				t.Errorf("a step of the wall clock changed the views (-steady +stepped):\n%s", diff)
			}
			if err := stepped.Check(); err != nil {
				t.Error(err)
			}
		})
	}
}

// shown returns the visible state without timestamps.
func shown(s *State) (out []any) {
	for v := range s.Supervisors() {
		info, _ := s.Info(v.Name)
		info.StartedAt, info.UptimeMS = time.Time{}, 0
		if r := info.Rollout; r != nil {
			r.StartedAt, r.EndedAt = time.Time{}, nil
		}
		out = append(out, info)
		children, _ := s.Children(v.Name, "", 1000, nil)
		for _, c := range children {
			c.StartedAt = nil
			if c.LastExit != nil {
				c.LastExit.At = time.Time{}
			}
			out = append(out, c)
		}
	}
	events, _, _ := s.Events(0, 100_000)
	for _, e := range events {
		e.Time = time.Time{}
		out = append(out, e)
	}
	return out
}

// wallScripts are scenarios with events of many kinds.
var wallScripts = []string{"s12_failed_start", "s15_intensity", "s24_restart_types_on_node_failure", "s33_restart_child", "p3_goodbye", "restore_hold"}
