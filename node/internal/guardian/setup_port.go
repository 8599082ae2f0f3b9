//go:build linux

package guardian

import (
	"fmt"
	"math/rand/v2"

	sup "github.com/supnode/supnode/supervisor"
)

// maxPortTries bounds the search for a free port.
const maxPortTries = 200

// assignPort gives a new task the PORT that its spawn order asks for. A random choice makes it likely
// that the next start avoids a program that took the port. It requires r.mu.
func (r *Runner) assignPort(t *task) error {
	if !t.spawn.AssignPort {
		return nil
	}
	held := map[int]bool{} // ports of other tasks, which isPortBound misses until their commands listen
	for _, other := range r.tasks {
		held[other.assignedPort] = true
	}
	for range maxPortTries {
		port := sup.MinAssignedPort + rand.N(sup.MaxAssignedPort-sup.MinAssignedPort+1)
		reserved := r.config.Network != nil && r.config.Network.Reserves(port)
		if held[port] || reserved || isPortBound(port) {
			continue
		}
		t.assignedPort = port
		t.spawn.Args = sup.ChildSpec{Behavior: sup.ExecBehavior, Args: t.spawn.Args, Port: port}.SpawnArgs()
		return nil
	}
	return fmt.Errorf("found no free port between %d and %d; give the child a port", sup.MinAssignedPort, sup.MaxAssignedPort)
}
