//go:build !linux

package guardian

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Commands need Linux features: CLOCK_BOOTTIME timers, subreapers and parent death signals.

// Runner is a placeholder on platforms other than Linux.
type Runner struct{ agent.Runner }

// Start always fails.
func Start(Config, func(agent.Event)) (*Runner, error) {
	return nil, errors.New("commands require Linux; remove exec.enabled to run only Go behaviors on this node")
}

// Resume always fails.
func Resume(Config, *inplace.Handover, func(agent.Event)) (*Runner, error) {
	return nil, errors.ErrUnsupported
}

// Reclaim always fails.
func Reclaim(Config, *inplace.Handover, func(agent.Event), Adopter) (*Runner, error) {
	return nil, errors.ErrUnsupported
}

// Freeze always fails.
func (*Runner) Freeze(context.Context) (thaw func(), err error) { return nil, errors.ErrUnsupported }

// Pause always fails.
func (*Runner) Pause(context.Context, []sup.Key, time.Duration, func(context.Context) error) error {
	return errors.ErrUnsupported
}

// Save always fails.
func (*Runner) Save(*inplace.Handover) error { return errors.ErrUnsupported }

// GuardianVersion returns 0.
func (*Runner) GuardianVersion() int { return 0 }

// Health returns the zero status.
func (*Runner) Health() Health { return Health{} }

// Signal returns false.
func (*Runner) Signal(sup.Key, sup.Incarnation, unix.Signal) bool { return false }

// Unready reports false.
func (*Runner) Unready(sup.Key, sup.Incarnation) bool { return false }

// FailedOutput returns "".
func (*Runner) FailedOutput(sup.Key, time.Duration) string { return "" }

// BeginLeave does nothing.
func (*Runner) BeginLeave() {}

// WebSocketContext returns a context that never ends.
func (*Runner) WebSocketContext(sup.Key, sup.Incarnation) context.Context {
	return context.Background()
}

// KeepLocal does nothing.
func (*Runner) KeepLocal(context.Context, sup.Key, sup.Incarnation, int) error { return nil }

// Dial always fails.
func (*Runner) Dial(context.Context, sup.Key, sup.Incarnation, int) (net.Conn, error) {
	return nil, errors.New("commands require Linux")
}

// DialService always fails.
func (*Runner) DialService(context.Context, sup.Key, sup.Incarnation, int) (net.Conn, error) {
	return nil, errors.New("commands require Linux")
}

// StartableWith reports an unknown result.
func (*Runner) StartableWith(context.Context, [][]json.RawMessage, map[int][]string, map[int]sup.Name) (wrong []string, known bool) {
	return nil, false
}

// Startable reports an unknown result.
func (*Runner) Startable(context.Context, [][]json.RawMessage) (wrong []string, known bool) {
	return nil, false
}

// RunIfGuardian does nothing: no process is a guardian here.
func RunIfGuardian() {}

// KillLeftovers does nothing.
func KillLeftovers(context.Context, string, ...string) (killed int, err error) { return 0, nil }

// Sweep does nothing.
func Sweep(context.Context) (killed int, err error) { return 0, nil }

// FormerNodes returns nil.
func FormerNodes(string) []string { return nil }

// Attach always fails.
func (*Runner) Attach(context.Context, sup.Key, sup.Incarnation, console.Streams) error {
	return errors.ErrUnsupported
}

// Exec always fails.
func (*Runner) Exec(context.Context, sup.Key, sup.Incarnation, console.ExecRequest, console.Streams) (status int, err error) {
	return 0, errors.ErrUnsupported
}

// VolumeStopTimeout returns 0.
func (*Runner) VolumeStopTimeout() time.Duration { return 0 }

// Containers returns nil.
func (*Runner) Containers() map[podman.ID]bool { return nil }

// BridgedContainers returns nil.
func (*Runner) BridgedContainers() map[netip.Addr]string { return nil }

// Snapshot returns nil.
func (*Runner) Snapshot() []CommandSnapshot { return nil }

// DialMapped always fails.
func (*Runner) DialMapped(context.Context, sup.Key, sup.Incarnation, int) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// RouteOf returns nil.
func (*Runner) RouteOf(context.Context, sup.Key, sup.Incarnation, *net.TCPConn) *Route { return nil }

// Dial fails.
func (*Route) Dial(context.Context) (*net.TCPConn, error) { return nil, errors.ErrUnsupported }

// Listeners fails.
func (*Route) Listeners() ([]uint32, error) { return nil, errors.ErrUnsupported }
