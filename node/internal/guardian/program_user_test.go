//go:build linux

package guardian

import (
	"maps"
	"testing"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

func TestCommandWithoutAProcessKeepsAnAccountTaken(t *testing.T) {
	r := &Runner{tasks: map[id]*task{}}
	for supervisor, accountOf := range map[sup.Name]sup.Name{sup.Name("shop").Sub("workers"): "", "run-1": "blog"} {
		args := sup.Args(sup.ExecArgs{Command: "/bin/true", AccountOf: accountOf})
		waiting := newTask(agent.Spawn{Spawn: lease.Spawn{Key: sup.Key{Supervisor: supervisor, Child: "c"}, Args: args}})
		r.tasks[waiting.id()] = waiting
	}
	if got, want := r.activeApps(), map[sup.Name]bool{"shop": true, "blog": true}; !maps.Equal(got, want) {
		t.Errorf("activeApps() = %v, want %v", got, want)
	}
}
