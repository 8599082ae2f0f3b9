//go:build integration

package fsm

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// TestLastReleaseReplays requires that Apply treats logs of every cluster version exactly as the last
// release does, because the servers of a cluster run both during an upgrade. The logs are:
//
//   - scenarios of the release's TestCombinedFeatures;
//   - the logs of the release's other tests, rewritten for each cluster version;
//   - directedScripts, for the situations that those miss.
//
// The expected results and states always come from the release's own code.
func TestLastReleaseReplays(t *testing.T) {
	machine.SkipUnlessLong(t)
	release := openLastRelease(t)
	logs := releasedLogs(t, release)
	var shortest *recording
	differing, entries := 0, 0
	for _, r := range logs {
		entries += len(r.Entries)
		matched, crash := r.compare(func(*State) {})
		if crash != nil {
			t.Fatalf("%s, entry %d: %v", r.Name, matched+1, crash)
		}
		if matched == len(r.Entries) {
			continue
		}
		differing++
		if shortest == nil || matched+1 < len(shortest.Entries) {
			shortest = &recording{Name: r.Name, Entries: r.Entries[:matched+1], Stride: 1, Describe: true}
		}
	}
	if shortest != nil {
		t.Fatalf("%d of %d logs replay differently than in release %s; make new behavior depend on a feature "+
			"(internal/format/feature).\n%s", differing, len(logs), release.Commit, explainDifference(release.record(shortest)[0]))
	}
	t.Logf("%d logs with %d entries", len(logs), entries)
}

// releasedLogs returns all logs with the release's checksums.
func releasedLogs(t *testing.T, release *releasedCode) []*recording {
	const minEntriesPerVersion = 20_000
	logs := release.generated()
	entries := map[int]int{}
	for _, r := range logs {
		for _, b := range r.Entries {
			entries[int(b[1]&^entryCompressed)]++
		}
	}
	for version := 1; version <= release.Format; version++ {
		if entries[version] < minEntriesPerVersion {
			t.Fatalf("release %s has generated only %d entries of version %d", release.Commit, entries[version], version)
		}
	}
	return append(release.record(playDirectedLogs(t)...), logs...)
}

// compare replays the log up to the first difference or panic, and returns how many entries have matched.
// It calls visit after each of them.
func (r *recording) compare(visit func(*State)) (matched int, crash error) {
	defer func() {
		if p := recover(); p != nil {
			crash = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	for s, sum := range r.checksums() {
		if sum != r.Sums[matched] {
			break
		}
		matched++
		visit(s)
	}
	return matched, nil
}

// explainDifference prints a log up to the first entry that differs, and the lines that differ after it.
func explainDifference(released *recording) string {
	var out strings.Builder
	for i, got := range released.describe() {
		want := released.Descriptions[i]
		if slices.Equal(got, want) {
			continue
		}
		fmt.Fprintf(&out, "%s:\n%s", released.Name, formatLog(released.Entries[:i+1]))
		fmt.Fprintf(&out, "Entry %d is the first that differs. Numeric keys are the cbor tags of the fields.\n", i+1)
		printMissing := func(side string, lines, others []string) {
			for _, line := range lines {
				if !slices.Contains(others, line) {
					fmt.Fprintf(&out, "%s: %s\n", side, line)
				}
			}
		}
		printMissing("release", want, got)
		printMissing("current", got, want)
		return out.String()
	}
	return released.Name + " did not differ when it was replayed again, so Apply is not deterministic"
}
