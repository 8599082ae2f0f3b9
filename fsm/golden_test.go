package fsm

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/machine"
)

var newLog = flag.Bool("newlog", false, "regenerate testdata/log.vN.gz, its hashes and testdata/snapshot.vN, where N is the latest version")

// TestGoldenLogs replays every script's log as written by each format version. Later releases must
// reach byte-identical states, or replicas in a mixed-version cluster would diverge, so any change to
// Apply must be gated on State.Version. testdata/log.vN.gz holds the logs, and
// testdata/log.vN.sums their names and the hashes of the resulting states. The default tier begins
// at the last release.
func TestGoldenLogs(t *testing.T) {
	if *newLog {
		writeGolden(t, format.Version)
	}
	oldest := format.Version - 1
	if machine.Integration {
		oldest = 1
	}
	for version := oldest; version <= format.Version; version++ {
		sums, err := os.ReadFile(fmt.Sprintf("testdata/log.v%d.sums", version))
		if os.IsNotExist(err) && version == format.Version {
			continue // not released yet
		}
		if err != nil {
			t.Fatal(err)
		}
		logs := readLogs(t, fmt.Sprintf("testdata/log.v%d.gz", version))
		lines := strings.Split(strings.TrimSpace(string(sums)), "\n")
		if len(logs) != len(lines) {
			t.Fatalf("version %d has %d logs and %d hashes", version, len(logs), len(lines))
		}
		for i, line := range lines {
			name, hash, _ := strings.Cut(line, " ")
			if got := replay(t, logs[i]); got != hash {
				t.Errorf("version %d: the log of %s now produces a different state; gate the new behavior on State.Version", version, name)
			}
		}
	}
}

// TestGoldenSnapshots restores a snapshot of each version of the format, and writes the same bytes again.
func TestGoldenSnapshots(t *testing.T) {
	for version := 1; version <= format.Version; version++ {
		b, err := os.ReadFile(fmt.Sprintf("testdata/snapshot.v%d", version))
		if os.IsNotExist(err) && version == format.Version {
			continue // not released yet
		}
		if err != nil {
			t.Fatal(err)
		}
		s, err := serverOptions.Restore(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(b, snapshot(t, s)) {
			t.Errorf("a version %d snapshot does not round-trip", version)
		}
	}
}

// goldenScenarios is how many runs of TestCombinedFeatures join the scripts, which omit most features.
const goldenScenarios = 150

func writeGolden(t *testing.T, version int) {
	scripts, err := filepath.Glob("testdata/*.txt")
	if len(scripts) == 0 {
		t.Fatalf("found no scripts: %v", err)
	}
	var hashes bytes.Buffer
	var logs [][][]byte
	add := func(name string, log [][]byte) {
		logs = append(logs, log)
		fmt.Fprintf(&hashes, "%s %s\n", name, replay(t, log))
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		add(name, playScript(t, name).log)
	}
	for seed := range uint64(goldenScenarios) {
		g, failure := runScenario(seed, nil, nil)
		if failure != "" {
			t.Fatalf("the scenario of seed %d failed: %s", seed, failure)
		}
		add(fmt.Sprint("scenario_", seed), g.log)
	}
	writeLogs(t, fmt.Sprintf("testdata/log.v%d.gz", version), logs...)
	for file, b := range map[string][]byte{"log.v%d.sums": hashes.Bytes(), "snapshot.v%d": snapshot(t, playScript(t, "restore_hold").s)} {
		if err := os.WriteFile("testdata/"+fmt.Sprintf(file, version), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func playScript(t *testing.T, name string) *player {
	text, err := os.ReadFile("testdata/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	p := &player{world: newWorld(t)}
	p.eager = true
	for line := range strings.Lines(string(text)) {
		if order, ok := strings.CutPrefix(strings.TrimRight(line, "\n"), "> "); ok {
			p.do(order)
		}
	}
	return p
}

// replay applies a log and returns the hash of the resulting state.
func replay(t *testing.T, log [][]byte) string {
	t.Helper()
	s := serverOptions.New()
	for _, b := range log {
		s.Apply(s.index+1, mustDecode(t, b))
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(snapshot(t, s)))
}
