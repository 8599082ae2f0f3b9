package fsm

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/format"
)

var newLog = flag.Bool("newlog", false, "regenerate testdata/log.vN.gz, its hashes and testdata/snapshot.vN, where N is the latest version")

// TestGoldenLogs replays every script's log as written by each format version. Later releases must
// reach byte-identical states, or replicas in a mixed-version cluster would diverge, so any change to
// Apply must be gated on State.Version. testdata/log.vN.gz holds the logs (a count, then
// length-prefixed entries, using uvarints). testdata/log.vN.sums holds their names and the hashes of
// the resulting states.
func TestGoldenLogs(t *testing.T) {
	if *newLog {
		writeGolden(t, format.Version)
	}
	for version := 1; version <= format.Version; version++ {
		logs, hashes := fmt.Sprintf("testdata/log.v%d.gz", version), fmt.Sprintf("testdata/log.v%d.sums", version)
		r, err := os.Open(logs)
		if os.IsNotExist(err) && version == format.Version {
			continue // not released yet
		}
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		z, err := gzip.NewReader(r)
		if err != nil {
			t.Fatal(err)
		}
		log, err := io.ReadAll(z)
		if err != nil {
			t.Fatal(err)
		}
		want, err := os.ReadFile(hashes)
		if err != nil {
			t.Fatal(err)
		}
		in := bytes.NewReader(log)
		for line := range strings.Lines(string(want)) {
			name, hash, _ := strings.Cut(strings.TrimSpace(line), " ")
			if got := replay(t, in); got != hash {
				t.Errorf("version %d: the log of %s now produces a different state; gate the new behavior on State.Version", version, name)
			}
		}
		if in.Len() > 0 {
			t.Errorf("%s has more logs than %s has hashes", logs, hashes)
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
	if err != nil {
		t.Fatal(err)
	}
	var hashes, logs bytes.Buffer
	add := func(name string, entries [][]byte) {
		log := binary.AppendUvarint(nil, uint64(len(entries)))
		for _, entry := range entries {
			log = append(binary.AppendUvarint(log, uint64(len(entry))), entry...)
		}
		logs.Write(log)
		fmt.Fprintf(&hashes, "%s %s\n", name, replay(t, bytes.NewReader(log)))
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		add(name, playScript(t, name).log)
	}
	for seed := range uint64(goldenScenarios) {
		g, failure := runScenario(seed, nil, nil)
		if failure != "" {
			t.Fatal(failure)
		}
		add(fmt.Sprint("scenario_", seed), g.log)
	}
	var z bytes.Buffer
	w, _ := gzip.NewWriterLevel(&z, gzip.BestCompression)
	if _, err := w.Write(logs.Bytes()); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for file, b := range map[string][]byte{"log.v%d.gz": z.Bytes(), "log.v%d.sums": hashes.Bytes(), "snapshot.v%d": snapshot(t, playScript(t, "restore_hold").s)} {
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

// replay applies the next log in r and returns the hash of the resulting state.
func replay(t *testing.T, r *bytes.Reader) string {
	t.Helper()
	entries, err := binary.ReadUvarint(r)
	if err != nil {
		t.Fatal(err)
	}
	s := serverOptions.New()
	for i := range entries {
		n, err := binary.ReadUvarint(r)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, n)
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatal(err)
		}
		e, err := Decode(b)
		if err != nil {
			t.Fatal(err)
		}
		s.Apply(i+1, e)
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(snapshot(t, s)))
}
