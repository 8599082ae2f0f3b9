//go:build !linux

package guardian

import (
	"context"
	"encoding/json"
	"errors"
	"net"

	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Commands need what Linux alone has: timers that go on while a host sleeps, child subreapers, death signals. Elsewhere nodes run Go
// behaviors.

// Runner runs nothing here.
type Runner struct{ agent.Runner }

// Start refuses to run commands.
func Start(Config, func(agent.Event)) (*Runner, error) {
	return nil, errors.New("commands run on Linux only: leave out exec.enabled here, and give this node Go behaviors")
}

// Health says that nothing runs.
func (*Runner) Health() Health { return Health{} }

// Signal finds nothing that runs.
func (*Runner) Signal(sup.Key, sup.Incarnation, unix.Signal) bool { return false }

// Dial finds nothing that runs.
func (*Runner) Dial(context.Context, sup.Key, sup.Incarnation, int) (net.Conn, error) {
	return nil, errors.New("no commands run here")
}

// Startable knows of nothing.
func (*Runner) Startable(context.Context, [][]json.RawMessage) (wrong []string, known bool) {
	return nil, false
}

// RunIfGuardian does nothing: no process is a guardian here.
func RunIfGuardian() {}

// KillLeftovers finds none.
func KillLeftovers(context.Context, string, ...string) (killed int, err error) { return 0, nil }

// FormerNodes are none.
func FormerNodes(string) []string { return nil }
