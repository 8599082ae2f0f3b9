//go:build integration

package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// recorderSources are added to the tests of the release's package fsm.
var recorderSources = []string{"replay_record_test.go", "testdata/release/recorder_test.go"}

// releasedImports gives the packages that have moved since the last release their former paths.
var releasedImports = strings.NewReplacer()

// The files in the directory of a releasedCode.
const recorderProgram, generatedLogs = "recorder", "logs.gob"

// releasedCode runs the state machine of a release.
type releasedCode struct {
	cluster.Release
	t   *testing.T
	dir string
}

// openLastRelease builds the recorder and generates its logs, unless the user's cache has them.
func openLastRelease(t *testing.T) *releasedCode {
	c := &releasedCode{Release: cluster.LastRelease, t: t}
	c.dir = c.cacheDir()
	if _, err := os.Stat(c.dir); err == nil {
		return c
	}
	partial, err := os.MkdirTemp(filepath.Dir(c.dir), "partial")
	if err != nil { // the user has no writable cache
		c.dir = t.TempDir()
		c.generate(c.dir)
		return c
	}
	defer os.RemoveAll(partial)
	c.generate(partial)
	err = os.Rename(partial, c.dir)
	if !errors.Is(err, fs.ErrExist) { // another run may have finished first
		c.check(err)
	}
	return c
}

// cacheDir returns the directory for this commit and these recorderSources, and creates its parent.
func (c *releasedCode) cacheDir() string {
	commit, err := exec.Command("git", "rev-parse", "--verify", c.Commit+"^{commit}").Output()
	if err != nil {
		c.t.Skip(cluster.ErrNoHistory)
	}
	sources := sha256.New()
	for _, path := range recorderSources {
		sources.Write(c.readFile(path))
	}
	base, err := os.UserCacheDir()
	if err != nil {
		base = c.t.TempDir()
	}
	parent := filepath.Join(base, "supnode-releases", strings.TrimSpace(string(commit)))
	_ = os.MkdirAll(parent, 0o755) // the caller notices that it cannot write there
	return filepath.Join(parent, fmt.Sprintf("fsm-%s-%.8x", runtime.GOARCH, sources.Sum(nil)))
}

// generate writes the recorder and its logs to dir.
func (c *releasedCode) generate(dir string) {
	source := c.t.TempDir()
	c.check(c.Extract(source))
	pkg := filepath.Join(source, "fsm")
	for _, path := range recorderSources {
		text := strings.TrimPrefix(string(c.readFile(path)), "//go:build integration\n")
		c.check(os.WriteFile(filepath.Join(pkg, filepath.Base(path)), []byte(releasedImports.Replace(text)), 0o644))
	}
	world := filepath.Join(pkg, "world_test.go")
	renamed := bytes.Replace(c.readFile(world), []byte("func newWorldOf("), []byte("func releasedNewWorldOf("), 1)
	c.check(os.WriteFile(world, renamed, 0o644))

	program := filepath.Join(dir, recorderProgram)
	build := exec.Command("go", "test", "-c", "-trimpath", "-vet=off", "-ldflags=-w", "-o", program)
	build.Dir = pkg
	c.run(build)

	tests := exec.Command(program, "-test.short", "-test.timeout=20m")
	tests.Dir = pkg
	c.runRecorder(tests, filepath.Join(dir, generatedLogs))
}

// generated returns the logs that the release has generated.
func (c *releasedCode) generated() []*recording { return c.load(filepath.Join(c.dir, generatedLogs)) }

// record returns the given logs with the release's observations.
func (c *releasedCode) record(logs ...*recording) []*recording {
	var input bytes.Buffer
	encoder := gob.NewEncoder(&input)
	for _, r := range logs {
		c.check(encoder.Encode(r))
	}
	cmd := exec.Command(filepath.Join(c.dir, recorderProgram), "-test.run=^TestRecordInput$", "-test.timeout=5m")
	cmd.Stdin = &input
	output := filepath.Join(c.t.TempDir(), "recordings")
	c.runRecorder(cmd, output)
	recorded := c.load(output)
	if len(recorded) != len(logs) {
		c.t.Fatalf("release %s has recorded %d of %d logs", c.Commit, len(recorded), len(logs))
	}
	return recorded
}

func (c *releasedCode) runRecorder(cmd *exec.Cmd, output string) {
	f, err := os.Create(output)
	c.check(err)
	defer f.Close()
	cmd.ExtraFiles = []*os.File{f}
	cmd.Env = append(cmd.Environ(), "SUPNODE_TEST_SEED=", "RAPID_SEED=10") // the logs depend only on the cache key
	c.run(cmd)
	c.check(f.Sync())
}

func (c *releasedCode) run(cmd *exec.Cmd) {
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("release %s with %q: %s: %v\n%s", c.Commit, recorderSources, cmd, err, out)
	}
}

func (c *releasedCode) load(path string) []*recording {
	f, err := os.Open(path)
	c.check(err)
	defer f.Close()
	logs, err := readRecordings(f)
	c.check(err)
	return logs
}

func (c *releasedCode) readFile(path string) []byte {
	b, err := os.ReadFile(path)
	c.check(err)
	return b
}

func (c *releasedCode) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("release %s in %s: %v", c.Commit, c.dir, err)
	}
}
