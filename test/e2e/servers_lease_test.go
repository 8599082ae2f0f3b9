//go:build integration

package e2e

import (
	"bufio"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// set changes the lease settings, and returns the explanation if the change is refused.
func (s *busyCluster) set(settings map[string]any) (again string) {
	s.Helper()
	_, err := s.API.Do(s.Ctx, http.MethodPatch, "/v1/cluster", nil, settings, nil, "")
	if p := (*cluster.Problem)(nil); errors.As(err, &p) {
		return p.Detail
	}
	s.Must(err)
	return ""
}

// The lease is raised in one step, and lowered in the steps that the errors suggest, with rolling
// restarts in between (D1). No node loses its lease, as shown by commands that write every 200 ms.
func TestLeaseIsRaisedAndLowered(t *testing.T) {
	t.Parallel()
	s := startBusyCluster(t)
	dir := t.TempDir()
	var children []any
	for _, node := range []string{"n4", "n5", "n6"} {
		children = append(children, map[string]any{"id": node, "behavior": "exec", "selector": map[string]any{"node": node}, "args": []any{map[string]any{
			"command": "/bin/sh", "args": []string{"-c", "while :; do date +%s%N; sleep 0.2; done > " + filepath.Join(dir, node)}}}})
	}
	s.Must(s.API.StartSupervisor(s.Ctx, map[string]any{"name": "journals", "children": children}, "journals"))
	was, err := s.API.Children(s.Ctx, "journals")
	s.Must(err)

	if why := s.set(map[string]any{"lease_ttl": (5 * machine.Lease).String()}); why != "" {
		t.Fatalf("the lease is not raised at once: %s", why)
	}
	for _, name := range []string{"n1", "n2", "n3"} { // their Raft timeouts now derive from the new lease
		s.restart(name)
	}
	want := map[string]any{"lease_ttl": machine.Lease.String(), "heartbeat_interval": "200ms"}
	steps := 0
	for why := s.set(want); why != ""; why = s.set(want) {
		if steps++; steps > 6 {
			t.Fatalf("after %d steps: %s", steps, why)
		}
		if _, step, ok := strings.Cut(why, "`supnode cluster set "); ok {
			next := map[string]any{}
			step, _, _ = strings.Cut(step, "`")
			for _, setting := range strings.Fields(step) {
				name, value, _ := strings.Cut(setting, "=")
				next[name] = value
			}
			if why := s.set(next); why != "" {
				t.Fatalf("the suggested step was refused: %v: %s", next, why)
			}
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			if strings.Contains(why, name) {
				s.restart(name)
			}
		}
	}
	if steps < 2 {
		t.Errorf("lowering the lease to a fifth took %d steps; were the servers' timeouts checked?", steps)
	}
	s.killLeader()

	now, err := s.API.Children(s.Ctx, "journals")
	s.Must(err)
	for i, c := range now {
		if c.Incarnation != was[i].Incarnation {
			t.Errorf("the command on %s was started again: %+v", c.ID, c)
		}
		if gap := longestPause(t, filepath.Join(dir, c.ID)); gap > machine.Lease {
			t.Errorf("the command on %s wrote nothing for %s", c.ID, gap)
		}
	}
	s.end()
}

// restart restarts a node gracefully.
func (s *busyCluster) restart(name string) {
	s.Helper()
	n := s.Node(name)
	s.Must(n.Term())
	_, err := n.Wait(s.Ctx)
	s.Must(err)
	s.Must(n.Start())
	s.Must(s.Ready(s.Ctx, name))
	s.awaitServers("n1", "n2", "n3")
}

// longestPause is the longest time between two lines of a journal, each of which has the time at which it was written.
func longestPause(t *testing.T, path string) (longest time.Duration) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var last int64
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		at, err := strconv.ParseInt(lines.Text(), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if last != 0 {
			longest = max(longest, time.Duration(at-last))
		}
		last = at
	}
	if last == 0 {
		t.Fatalf("%s is empty", path)
	}
	return longest
}
