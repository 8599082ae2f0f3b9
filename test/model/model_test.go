package model

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/property"
	"pgregory.net/rapid"
)

// implemented lists the strategies that the FSM supports.
var implemented = []sup.Strategy{sup.OneForOne, sup.SimpleOneForOne, sup.OneForAll, sup.RestForOne}

const autoShutdown = true

// TestModel runs random histories against the model and the FSM, and prints the shortest one on
// which they differ. Save it as testdata/NAME.story to add a regression test. -rapid.checks=N runs
// more histories and -rapid.steps=N longer ones.
func TestModel(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestModelMixed covers every strategy with fewer histories
	for _, strategy := range implemented {
		t.Run(string(strategy), func(t *testing.T) {
			t.Parallel()
			// Every command must produce each of its responses.
			want := []string{
				"start ok", "start refused", "stop ok", "stop pending", "stop refused", "add pending", "add refused",
				"terminate ok", "terminate pending", "terminate refused", "restart pending", "restart refused", "halt ok", "halt pending", "halt refused", "running ok", "running stale",
				"ended ok", "ended stale", "initfailed ok", "initfailed stale", "unfit ok", "down ok", "leave ok", "left ok", "register ok", "again ok",
				"again pending", "again refused", "restart_intensity_exceeded", "child_migrated", "supervisor_stopped", "node_failure_detected",
				"rebalance ok", "move ok", "moved ok", "bump ok", "released ok",
				"a suspect waits",
			}
			// With the other strategies, too few children run at once for these.
			if strategy != sup.SimpleOneForOne {
				want = append(want, "carryon ok")
			}
			if strategy == sup.OneForOne {
				want = append(want, "no node can run a suspect")
			}
			searchUntilCovered(t, want, func(t *rapid.T, met map[string]int) { story(t, met, 1, strategy) })
		})
	}
}

// TestModelMixed runs supervisors of all strategies together, so one node's loss affects them all.
func TestModelMixed(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	property.Check(t, func(t *rapid.T) { story(t, map[string]int{}, 1, implemented...) })
}

// TestModelTrees has children that are supervisors, of all strategies, in trees of up to three levels.
func TestModelTrees(t *testing.T) {
	t.Parallel()
	want := []string{
		"tree child_started", "tree child_restarted", "tree child_stopped shutdown", "level 2 stopped by shutdown", "level 3 stopped by shutdown",
	}
	searchUntilCovered(t, want, func(t *rapid.T, met map[string]int) { story(t, met, 3, implemented...) })
}

// searchUntilCovered plays rounds of stories until each wanted event has happened. With a new seed, one
// round can miss a rare event.
func searchUntilCovered(t *testing.T, want []string, playStory func(t *rapid.T, met map[string]int)) {
	t.Helper()
	const maxRounds = 50
	met := map[string]int{}
	missing := func() []string {
		return slices.DeleteFunc(slices.Clone(want), func(event string) bool { return met[event] > 0 })
	}
	property.Repeat(t, maxRounds, func(t *rapid.T) { playStory(t, met) }, func() bool { return len(missing()) == 0 })
	if events := missing(); len(events) > 0 && !t.Failed() {
		t.Errorf("%q did not happen in any story", events)
	}
}

func story(t *rapid.T, met map[string]int, levels int, strategies ...sup.Strategy) {
	play(t, met, &draw{t: t, strategies: strategies, auto: autoShutdown, levels: levels})
}

// TestModelMoves plays stories with many moves.
func TestModelMoves(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	strategies := []sup.Strategy{sup.OneForOne, sup.OneForOne, sup.OneForOne, sup.RestForOne}
	want := []string{"move ok", "move stale"}
	searchUntilCovered(t, want, func(t *rapid.T, met map[string]int) {
		play(t, met, &draw{t: t, strategies: strategies, levels: 2, moves: true})
	})
}

func play(t *rapid.T, met map[string]int, d *draw) {
	w, err := NewWorld()
	if err != nil {
		t.Fatal(err)
	}
	w.Met = met
	check := func(t *rapid.T, err error) {
		if err != nil {
			t.Fatalf("the model and the FSM differ after\n\n%s\n\n%v", strings.Join(w.Story, "\n"), err)
		}
	}
	check(t, d.begin(w))
	t.Repeat(map[string]func(*rapid.T){"step": func(t *rapid.T) {
		d.t = t
		check(t, d.step(w))
	}})
}

// TestStories replays the regression cases.
func TestStories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.story")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".story"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			w, err := NewWorld()
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				if line == "" || strings.HasPrefix(line, "#") {
					continue
				}
				if err := w.Play(line); err != nil {
					t.Fatalf("after %q: %v", line, err)
				}
			}
		})
	}
}
