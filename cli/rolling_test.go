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
