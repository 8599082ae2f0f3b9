//go:build linux

package guardian

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
)

// Health returns the runner's current status.
func (r *Runner) Health() Health {
	sharedTemp := r.config.mounts.sharedTemp() // takes r.mu
	r.mu.Lock()
	defer r.mu.Unlock()
	return Health{
		Alive: r.guardian != nil, Fenced: r.fencedAt != 0, Commands: len(r.tasks),
		MemoryWarning: r.cgroups.ReserveWarning(), SharedTemp: sharedTemp,
	}
}

// GuardianVersion returns the format.Version of the binary that started the guardian, or 0 while the
// guardian is being restarted.
func (r *Runner) GuardianVersion() int {
	if g := r.currentGuardian(); g != nil {
		return g.version
	}
	return 0
}

// Unready reports whether an incarnation is failing its ready.recheck.
func (r *Runner) Unready(k sup.Key, inc sup.Incarnation) bool {
	t := r.findTask(k, inc)
	return t != nil && t.probes.unready.Load()
}

// FailedOutput returns the masked last lines of a command's last failed run, if that ended within the given time.
func (r *Runner) FailedOutput(k sup.Key, within time.Duration) string {
	return r.failedRuns.find(k, within)
}

// VolumeStopTimeout returns the longest finite shutdown timeout among the commands with a named volume.
func (r *Runner) VolumeStopTimeout() (longest time.Duration) {
	for _, t := range r.allTasks() {
		if spec := (sup.ChildSpec{Behavior: sup.ExecBehavior, Args: t.spawn.Args}); spec.HasNamedVolume() {
			longest = max(longest, time.Duration(t.spawn.ShutdownTimeout))
		}
	}
	return longest
}

// Containers returns a set that includes every container that runs or is about to.
func (r *Runner) Containers() map[podman.ID]bool {
	live := map[podman.ID]bool{}
	for _, t := range r.allTasks() {
		live[r.containerID(t.spawn)] = true
	}
	return live
}

// BridgedContainers returns Podman's names of the running containers on its bridge, by their addresses.
func (r *Runner) BridgedContainers() map[netip.Addr]string {
	r.mu.Lock()
	tasks := slices.DeleteFunc(slices.Collect(maps.Values(r.byPID)), func(t *task) bool {
		return t.stop.requested || !t.program.ownNetwork()
	})
	r.mu.Unlock()
	names := map[netip.Addr]string{}
	for _, t := range tasks {
		_, _ = r.inContainer(t, func() (*net.TCPConn, error) { // only enters the network; fails unless the container runs
			addr, err := bridgeAddr() // a failed reload of its network can leave a container without an address
			names[addr] = r.config.Containers.Name(t.spawn.Key, r.containerID(t.spawn))
			return nil, err
		})
	}
	return names
}
