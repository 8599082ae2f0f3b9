//go:build integration

package cli_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

// A new program rolls out a few children at a time, and the rollout stops at a failure.
func TestRollingRestartIsBatched(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	program := s.write("app", "exec sleep 1000")
	s.run(0, "apply", "--watch", "0", s.write("pool.yaml", fmt.Sprintf(`name: pool
restart_intensity: {exceeded: wait}
children:
  - {id: w, count: 8, behavior: exec, args: [{command: /bin/sh, args: [%s]}]}
  - {id: down, behavior: exec, args: [{command: /bin/sh, args: [%s]}]}
`, program, program)))
	s.run(0, "children", "stop", "pool/down")
	pids := func() (all []int) {
		var list struct{ Children []supervisor.ChildInfo }
		if err := json.Unmarshal([]byte(s.run(0, "children", "list", "pool", "-o", "json")), &list); err != nil {
			t.Fatal(err)
		}
		for _, ch := range list.Children {
			all = append(all, ch.PID)
		}
		return all
	}
	kept := func(before, after []int) (n int) {
		for i := range before {
			if before[i] == after[i] {
				n++
			}
		}
		return n
	}
	first := pids()
	if said := s.run(0, "sup", "restart", "pool", "--watch", "100ms"); !strings.Contains(said, "8 restarted") {
		t.Error(said)
	}
	second := pids()
	if kept(first, second) != 1 || second[8] != 0 { // a stopped child stays stopped
		t.Errorf("pids %v, then %v", first, second)
	}
	s.write("app", "exit 4")
	s.run(1, "sup", "restart", "pool")
	if third := pids(); kept(second, third) != 7 {
		t.Errorf("pids %v, then %v; want a quarter restarted", second, third)
	}
}

// Each set has more replicas than the server names at once.
func TestRemoveDeletesTheRetainedStateOfASet(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.run(0, "apply", "--watch", "0", s.write("pool.yaml", `name: pool
children:
  - {id: w, count: 12, command: /bin/sleep, args: ["1000"]}
  - {id: ww, count: 11, command: /bin/sleep, args: ["1000"]}
`))
	state := s.write("state", "1")
	for n := 1; n <= 11; n++ {
		s.run(0, "children", "checkpoint", "put", "pool", fmt.Sprint("ww.", n), state)
	}
	for n := 1; n <= 12; n++ {
		s.run(0, "children", "checkpoint", "put", "pool", fmt.Sprint("w.", n), state)
	}
	s.run(0, "scale", "pool/ww", "0")
	s.run(0, "scale", "pool/w", "1")
	s.run(1, "rm", "--yes", "pool/w") // the set still runs
	s.run(0, "scale", "pool/w", "0")
	s.run(2, "rm", "pool/w")
	if said := s.run(0, "rm", "--yes", "pool/w"); strings.Count(said, "is deleted") != 12 {
		t.Errorf("rm --yes pool/w said %q, want 12 deletions", said)
	}
	if said := s.run(0, "show", "pool"); strings.Contains(said, "pool/w.") || !strings.Contains(said, "pool/ww.1") {
		t.Errorf("show pool said %q, want only the state of pool/ww", said)
	}
	s.run(1, "rm", "--yes", "pool/w")
}

func TestApplyUpdatesAStoppedReplicaWithoutARestart(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	const manifest = `{name: pool, children: [{id: w, count: 2, command: /bin/sleep, args: ["%d"]}]}`
	s.run(0, "apply", "--watch", "0", s.write("pool.yaml", fmt.Sprintf(manifest, 1000)))
	s.run(0, "stop", "pool/w.2")
	file := s.write("pool.yaml", fmt.Sprintf(manifest, 2000))
	for _, flag := range []string{"--dry-run", "--watch=0"} {
		said := strings.Join(strings.Fields(s.run(0, "apply", flag, file)), " ")
		if !strings.Contains(said, "restart w.1") || !strings.Contains(said, "set w.2") {
			t.Errorf("apply %s said %q, want a restart of only w.1", flag, said)
		}
	}
}
