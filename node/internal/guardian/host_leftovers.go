//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// The interval between scans for leftover processes doubles from minLeftoverRound to maxLeftoverRound.
const minLeftoverRound, maxLeftoverRound = 2 * time.Millisecond, 200 * time.Millisecond

// KillLeftovers kills every process started under the given node IDs (see [FormerNodes]) and
// returns their number. It scans until two consecutive passes find nothing, because one pass can
// miss a fork. A node calls it with its locks held, before registering (P1). If ctx ends first, the
// error names a surviving process.
func KillLeftovers(ctx context.Context, nodeID string, former ...string) (killed int, err error) {
	if nodeID == "" {
		return 0, errors.New("kill leftovers: no node id")
	}
	nodes := append([]string{nodeID}, former...)
	// seen has the start time of each leftover by its PID. A dying process loses its environment before it
	// closes its sockets, so a later pass might not recognize it otherwise.
	seen := map[int]uint64{}
	for emptyPasses, pause := 0, minLeftoverRound; emptyPasses < 2; {
		livePID := 0 // the PID of a process that this pass found alive
		var killErr error
		for _, pid := range proc.PIDs() {
			s, exists := proc.ReadStat(pid)
			if !exists || pid == os.Getpid() {
				continue
			}
			start, known := seen[pid] // a start time can be zero
			if seenBefore := known && start == s.Start; !seenBefore && !startedByAny(pid, nodes) {
				continue
			}
			if s.Dead() {
				_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // as PID 1, supnode inherits orphans
				continue
			}
			livePID, seen[pid] = pid, s.Start
			if err := cgroup.KillProcess(pid, nodes); err != nil && !errors.Is(err, unix.ESRCH) {
				killErr = err
			}
		}
		if livePID == 0 {
			emptyPasses++
			continue
		}
		emptyPasses = 0
		if !poll.Sleep(ctx, pause) {
			return len(seen), fmt.Errorf("cannot kill process %d, left over from a previous run of this node; stop it manually: %w",
				livePID, errors.Join(killErr, ctx.Err()))
		}
		pause = min(2*pause, maxLeftoverRound)
	}
	return len(seen), nil
}

// Sweep is like [KillLeftovers] for all nodes on this host whose supnode process has exited without
// cleaning up. It needs no data directory and does not affect running nodes.
func Sweep(ctx context.Context) (killed int, err error) {
	for _, id := range runrecord.ExitedNodes() {
		n, killErr := KillLeftovers(ctx, id)
		killed, err = killed+n, errors.Join(err, killErr)
		runrecord.UnmountExecutableDir(id)
	}
	return killed, err
}

// startedByAny reports whether a process was started by one of the nodes. Their guardians are gone, so
// ancestry cannot tell. The cgroup and the environment only add processes that lack the node mark,
// such as those of the first release.
func startedByAny(pid int, nodes []string) bool {
	m, marked := mark.NodeIn(mark.Limit(pid).Max)
	for _, node := range nodes {
		if marked && m == mark.OfNode(node) {
			return true
		}
	}
	if cgroup.OfProcess(pid, nodes) != "" {
		return true
	}
	env, _ := os.ReadFile(proc.Path(pid, "environ"))
	for _, node := range nodes {
		if strings.Contains("\x00"+string(env), "\x00"+envNodeID+"="+node+"\x00") {
			return true
		}
	}
	// "su -" can reset all of the above. Commands are also marked by their timer slack (package
	// internal/mark). That mark does not name a node, but a process that has lost its guardian is a
	// leftover in any case.
	return !marked && mark.HasCommandSlack(pid) && lostGuardian(pid)
}

// maxAncestors bounds the steps of lostGuardian.
const maxAncestors = 256

// lostGuardian reports whether it is certain that no guardian is among the ancestors of a process.
func lostGuardian(pid int) bool {
	for range maxAncestors {
		s, exists := proc.ReadStat(pid)
		if !exists || string(proc.ReadFile(pid, "comm", make([]byte, 32))) == wire.ProcessName+"\n" {
			return false
		}
		pid = s.Parent
		if pid == 0 {
			return true
		}
	}
	return false
}

// leftoverTimeout bounds the wait for a previous node's processes to die.
const leftoverTimeout = 5 * time.Second

// FormerNodes returns the IDs of nodes that ran in dataDir and whose supnode process has exited or
// is exiting.
func FormerNodes(dataDir string) (ids []string) {
	for _, record := range runrecord.Stale(dataDir) {
		ids = append(ids, record.NodeID)
	}
	return ids
}

// writeRunRecord writes this node's record. It removes stale records of the same data directory
// after killing their processes.
func writeRunRecord(dataDir, nodeID string) (*runrecord.Record, error) {
	ctx, cancel := context.WithTimeout(context.Background(), leftoverTimeout)
	defer cancel()
	for _, former := range runrecord.Stale(dataDir) {
		if _, err := KillLeftovers(ctx, former.NodeID); err == nil {
			former.Remove()
		} // else the next start tries again
	}
	runrecord.RemoveExecutableDir(nodeID) // one in /dev/shm outlasts a record that systemd has removed
	return runrecord.Write(dataDir, nodeID)
}
