package fsm

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

var combinedSave = flag.String("combined.save", "", "store the log of a failing seed as a regression test (SEED:NAME)")

const regressionDir, regressionSuffix = "testdata/regressions", ".log.gz"

// TestCombinedRegressions replays, with all invariants, the logs of scenarios that have failed in
// TestCombinedFeatures. A seed would not do, because every new action changes what it plays. A name that begins
// with "invariant_" marks correct behavior that an invariant once rejected. A log whose fault is not known
// is named after its seed and the commit that added it.
func TestCombinedRegressions(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	paths, err := filepath.Glob(filepath.Join(regressionDir, "*"+regressionSuffix))
	if len(paths) == 0 {
		t.Fatalf("found no logs in %s: %v", regressionDir, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), regressionSuffix), func(t *testing.T) {
			if g, failure := runLog(t, readLogs(t, path)[0]); failure != "" {
				t.Fatalf("replaying the log failed:\n%s%s", formatLog(g.log), failure)
			}
		})
	}
}

func runLog(t *testing.T, log [][]byte) (g *scenario, failure string) {
	g = newScenario(0, nil)
	failure, _ = g.watch(t, func() { g.playLog(log) })
	return g, failure
}

// playLog commits the entries of a stored log, and then requires every operation to finish.
func (g *scenario) playLog(log [][]byte) {
	const entriesPerRestore, firstUnusedKey = 7, 1_000_000
	g.world = &world{t: g, s: serverOptions.New(), placing: true, keys: firstUnusedKey}
	g.commit(mustDecode(g, log[0]))
	g.firstVersion, g.replica = g.s.version, copyOf(g, g.s)
	g.keeps = true
	for _, b := range log[1:] {
		e := mustDecode(g, b)
		g.most = e.Most
		g.commitChecked(e)
		if g.s.index%entriesPerRestore == 0 {
			g.compareReplica()
		}
	}
	g.compareReplica()
	g.quiesce()
}

// saveRegression stores the minimized log of a seed, provided that the log reproduces a failure.
func saveRegression(t *testing.T, seedAndName string) {
	var seed uint64
	var name string
	if _, err := fmt.Sscanf(seedAndName, "%d:%s", &seed, &name); err != nil {
		t.Fatalf("-combined.save=%s does not have the form SEED:NAME: %v", seedAndName, err)
	}
	path := filepath.Join(regressionDir, name+regressionSuffix)
	if _, err := os.Stat(path); err == nil {
		t.Fatalf("%s exists; choose another name", path)
	}
	g, failure := runAndMinimize(t, seed, nil)
	if failure == "" {
		t.Fatalf("seed %d passes; save its log without the fix", seed)
	}
	if _, again := runLog(t, g.log); again == "" {
		t.Fatalf("seed %d fails, but its log does not; add a test to combined_findings_test.go instead:\n%s", seed, failure)
	}
	writeLogs(t, path, g.log)
}
