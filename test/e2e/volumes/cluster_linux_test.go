package volumes

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.ExitIfShort()
	os.Exit(machine.Run(m))
}

// hosts is a cluster that a test drives with the supnode command.
type hosts struct {
	*testing.T
	*cluster.Cluster
}

// startHosts starts three nodes, of which some are servers. exec is added to that block of their config files.
func startHosts(t *testing.T, servers int, exec string) *hosts {
	h := newHosts(t, servers, exec)
	h.start(h.Names()...)
	return h
}

func newHosts(t *testing.T, servers int, exec string) *hosts {
	t.Parallel()
	binary := machine.Program(t, "cmd/supnode")
	dir := t.TempDir()
	c, err := cluster.New(cluster.Config{
		Binary: binary, Dir: dir, Nodes: 3, Servers: servers, Volumes: true, Allow: []string{"/**"}, FastFailover: "loopback",
		Timing: history.Timing{H: time.Second, TTL: 10 * time.Second}, ShutdownTimeout: time.Minute,
	})
	h := &hosts{t, c}
	h.must(err)
	h.must(os.Chmod(filepath.Dir(dir), 0o755)) // for commands of other users
	t.Cleanup(func() {
		for _, name := range c.Names() {
			if t.Failed() {
				t.Logf("%s:\n%s", name, c.Node(name).Tail(25))
			}
		}
		h.must(c.Close())
	})
	for _, name := range c.Names() {
		text, err := os.ReadFile(c.Node(name).File)
		h.must(err)
		h.must(os.WriteFile(c.Node(name).File, []byte(strings.Replace(string(text), "exec:\n", "exec:\n  "+exec+"\n", 1)), 0o600))
	}
	return h
}

func (h *hosts) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *hosts) start(names ...string) {
	h.Helper()
	for _, name := range names {
		h.must(h.Node(name).Start())
	}
	ctx, cancel := context.WithTimeout(h.Context(), await.Patience)
	defer cancel()
	h.must(h.Ready(ctx, names...))
}

func (h *hosts) kill(names ...string) {
	h.Helper()
	for _, name := range names {
		h.must(h.Node(name).Kill())
	}
}

func (h *hosts) write(name, text string) {
	h.must(os.WriteFile(filepath.Join(h.Dir, name), []byte(text), 0o755))
}

// try runs a script in the cluster's directory, in which the function supnode talks to the running nodes.
func (h *hosts) try(script string) (string, error) {
	var addrs []string
	for _, name := range h.Names() {
		if h.Node(name).Running() {
			addrs = append(addrs, h.Node(name).Admin)
		}
	}
	cmd := exec.Command("sh", "-ec", `supnode() { "$BINARY" "$@"; }; `+script)
	cmd.Dir = h.Dir
	cmd.Env = append(os.Environ(), "BINARY="+h.Binary, "SUPNODE_CONFIG_DIR="+h.Dir, "SUPNODE_ADDR="+strings.Join(addrs, ","))
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run expects a script to succeed and to print the given words.
func (h *hosts) run(script string, words ...string) string {
	h.Helper()
	out, err := h.try(script)
	if h.Logf("%s\n%s", script, out); err != nil || !hasAll(out, words) {
		h.Fatalf("error: %v; want success and %q", err, words)
	}
	return out
}

// refuses expects a script to fail with the given words.
func (h *hosts) refuses(script string, words ...string) {
	h.Helper()
	out, err := h.try(script)
	if h.Logf("%s\n%s", script, out); err == nil || !hasAll(out, words) {
		h.Fatalf("error: %v; want a failure and %q", err, words)
	}
}

// await repeats a script until it prints the given words.
func (h *hosts) await(script string, words ...string) {
	h.Helper()
	var out string
	defer func() { h.Logf("%s\n%s", script, out) }()
	await.True(h.T, script+" to print "+strings.Join(words, ", "), func() bool {
		out, _ = h.try(script)
		return hasAll(out, words)
	})
}

func hasAll(text string, words []string) bool {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

func (h *hosts) volume(name sup.ChildID) sup.VolumeInfo {
	h.Helper()
	var list struct{ Volumes []sup.VolumeInfo }
	out, err := h.try("supnode volumes list -o json")
	h.must(err)
	h.must(json.Unmarshal([]byte(out), &list))
	for _, v := range list.Volumes {
		if v.Name == name {
			return v
		}
	}
	h.Fatalf("there is no volume %s: %s", name, out)
	panic("unreachable")
}
