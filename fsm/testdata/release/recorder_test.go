package fsm

// This file is compiled only into the tests of the last release, and uses its helpers and import paths.
// See TestLastReleaseReplays.

import (
	"encoding/gob"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

const (
	recordedScenarios = 3000
	recordedStride    = 8

	// These bounds omit the tests of limits and the exhaustive searches, which would dominate the replay.
	maxRecordedPerTest, maxRecordedBytes = 12, 32 << 10
)

var recorder = struct {
	sync.Mutex
	out             *gob.Encoder
	worlds          map[string]int // by the name of their test
	scenarioVersion int            // overrides the first version of a scenario, unless it is 0
}{out: gob.NewEncoder(os.NewFile(3, "recordings")), worlds: map[string]int{}}

// newWorldOf wraps the release's function of this name, with which every test creates its cluster.
func newWorldOf(t tb, version int) *world {
	recorder.Lock()
	defer recorder.Unlock()
	if recorder.scenarioVersion != 0 {
		version = recorder.scenarioVersion
	}
	w := releasedNewWorldOf(t, version)
	test, ok := t.(*testing.T)
	if ok && recorder.worlds[test.Name()] < maxRecordedPerTest {
		recorder.worlds[test.Name()]++
		name := fmt.Sprintf("%s, cluster %d", test.Name(), recorder.worlds[test.Name()])
		test.Cleanup(func() { recordAtEveryVersion(test, name, w.log) })
	}
	return w
}

// TestRecordScenarios records scenarios of the combined test that begin at each version in turn.
func TestRecordScenarios(t *testing.T) {
	for i := range features {
		features[i].invariant = nil // what the release does counts, even if it is wrong
	}
	for seed := range recordedScenarios {
		recorder.scenarioVersion = 1 + seed%format.Version
		g, failure := runScenario(uint64(seed), nil, nil)
		if failure != "" {
			g.log = g.log[:len(g.log)-1] // the last entry may have panicked
		}
		name := fmt.Sprintf("scenario %d from version %d", seed, recorder.scenarioVersion)
		writeRecording(t, &recording{Name: name, Entries: g.log, Stride: recordedStride})
	}
	recorder.scenarioVersion = 0
}

// TestRecordInput records the logs on the standard input.
func TestRecordInput(t *testing.T) {
	for _, r := range orPanic(readRecordings(os.Stdin)) {
		writeRecording(t, r)
	}
}

// recordAtEveryVersion records the log of a test. The test of a feature reaches the situation in which
// the feature matters, so the same commands at an earlier version show what its gate preserves.
func recordAtEveryVersion(t *testing.T, name string, log [][]byte) {
	if len(slices.Concat(log...)) > maxRecordedBytes {
		return
	}
	for version := 1; version <= format.Version; version++ {
		name := fmt.Sprintf("%s from version %d", name, version)
		writeRecording(t, &recording{Name: name, Entries: rewriteForVersion(log, version), Stride: recordedStride})
	}
}

// rewriteForVersion returns the log for a cluster that begins at the given version. Like a leader, it
// omits the commands that are too new. The log ends before an entry that breaks the state.
func rewriteForVersion(log [][]byte, version int) (rewritten [][]byte) {
	defer func() { _ = recover() }()
	w := &world{t: new(scenario), s: serverOptions.New()}
	for _, b := range log {
		e := orPanic(Decode(b))
		if len(rewritten) == 0 {
			e.Commands[0].Bootstrap.Version = version
		}
		e.Commands = slices.DeleteFunc(e.Commands, func(c Command) bool {
			needs, _ := format.Needs(&c)
			return needs > w.s.Version() && c.Upgrade == nil && len(rewritten) > 0
		})
		w.commit(e)
		rewritten = w.log
	}
	return rewritten
}

func writeRecording(t *testing.T, r *recording) {
	for _, sum := range r.checksums() {
		r.Sums = append(r.Sums, sum)
	}
	if r.Describe {
		r.Descriptions = r.describe()
	}
	if err := recorder.out.Encode(r); err != nil {
		t.Fatal(err)
	}
}
