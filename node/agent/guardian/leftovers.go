//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// leftoverRound is the interval between scans for leftover processes.
const leftoverRound = 2 * time.Millisecond

// KillLeftovers kills every process started under the given node IDs (see [FormerNodes]) and
// returns their number. It scans until two consecutive passes find nothing, because one pass can
// miss a fork. A node calls it with its locks held, before registering (P1). If ctx ends first, the
// error names a surviving process.
func KillLeftovers(ctx context.Context, nodeID string, former ...string) (killed int, err error) {
	if nodeID == "" {
		return 0, errors.New("kill leftovers: no node id")
	}
	nodes := append([]string{nodeID}, former...)
	seen := map[int]uint64{} // start time by PID; a dying process loses its environment before its sockets
	for clean := 0; clean < 2; {
		living, refused := 0, error(nil)
		for _, pid := range pids() {
			s, there := readStat(pid)
			if !there || pid == os.Getpid() || seen[pid] != s.start && !belongs(pid, nodes) {
				continue
			}
			if s.dead() {
				_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // as PID 1, supnode inherits orphans
				continue
			}
			living, seen[pid] = pid, s.start
			if err := killHard(pid, nodes); err != nil && !errors.Is(err, unix.ESRCH) {
				refused = err
			}
		}
		if living == 0 {
			clean++
			continue
		}
		clean = 0
		select {
		case <-ctx.Done():
			return len(seen), fmt.Errorf("cannot kill process %d, left over from a previous run of this node; stop it manually: %w",
				living, errors.Join(refused, ctx.Err()))
		case <-time.After(leftoverRound):
		}
	}
	return len(seen), nil
}

// belongs reports whether a process was started by one of the nodes. Their guardians are gone, so
// ancestry cannot tell. The cgroup and the environment only add processes that lack the node mark,
// such as those of the first release.
func belongs(pid int, nodes []string) bool {
	m, marked := nodeMarkIn(lockLimit(pid).Max)
	for _, node := range nodes {
		if marked && m == markOf(node) {
			return true
		}
	}
	if cgroupOf(pid, nodes) != "" {
		return true
	}
	env, _ := os.ReadFile(procPath(pid, "environ"))
	for _, node := range nodes {
		if strings.Contains("\x00"+string(env), "\x00"+envNodeID+"="+node+"\x00") {
			return true
		}
	}
	return false
}

// cgroupOf returns the cgroup v2 path of a process if one of the nodes created it, or "".
func cgroupOf(pid int, nodes []string) string {
	path := cgroupPath(pid)
	for _, node := range nodes {
		if strings.Contains(path, "/"+cgroupName(node)+"/") {
			return path
		}
	}
	return ""
}

// killHard kills a process. It falls back to cgroup.kill if the process has changed its user.
func killHard(pid int, nodes []string) error {
	err := unix.Kill(pid, unix.SIGKILL)
	if !errors.Is(err, unix.EPERM) {
		return err
	}
	if path := cgroupOf(pid, nodes); path != "" {
		if mount, failed := cgroupMount(); failed == nil && write(filepath.Join(mount, path), "cgroup.kill", "1") == nil {
			return nil
		}
	}
	return err
}
