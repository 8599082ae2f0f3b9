//go:build linux

package proc

import (
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// maxWalks bounds the attempts of AllKilled while processes keep exiting.
const maxWalks = 6

// AllKilled reports whether it is certain that no descendant of parent can run again. It ignores the children
// for which spared is true, with their descendants. A pending SIGKILL suffices, because such a process neither
// returns to user mode nor forks.
//
// An exit moves its orphans to a list that a walk may have read already. So only two equal walks count.
func AllKilled(parent int, spared func(child int) bool) bool {
	var previous []sighting
	for i := range maxWalks {
		var w killedWalk
		ok := w.visitChildren(parent, spared, 0)
		if w.foundRunning {
			return false
		}
		if ok && i > 0 && slices.Equal(w.seen, previous) {
			return true
		}
		previous = w.seen
		if !ok {
			previous = []sighting{{}} // equals no walk
		}
	}
	return false
}

// sighting is the state of a process in one walk. A thread that exits also hands its children over.
type sighting struct {
	pid, threads int
	dead         bool
}

type killedWalk struct {
	seen         []sighting
	foundRunning bool
}

// visitChildren reports whether it could read all descendants of parent, and all of them were killed.
func (w *killedWalk) visitChildren(parent int, spared func(int) bool, depth int) bool {
	children, err := listChildren(parent)
	if err != nil || depth > maxDepth {
		return false
	}
	for _, pid := range children {
		if depth == 0 && spared(pid) {
			w.seen = append(w.seen, sighting{pid: pid}) // its removal from the list could hide the next entry
			continue
		}
		s, found := ReadStat(pid)
		if !found {
			return false
		}
		w.seen = append(w.seen, sighting{pid, s.threads, s.Dead()})
		if s.Dead() {
			continue
		}
		status, err := os.ReadFile(Path(pid, "status"))
		if err != nil {
			return false
		}
		// The signals of single threads prove nothing, because an exec also kills threads.
		killed := hasSignal(status, "ShdPnd", unix.SIGKILL) || s.Exiting() && s.threads == 1
		if !killed {
			w.foundRunning = true
			return false
		}
		if !w.visitChildren(pid, spared, depth+1) {
			return false
		}
	}
	return true
}

// listChildren is like Children, but fails instead of omitting the children of a thread.
func listChildren(pid int) (list []int, err error) {
	threads, err := NumericEntries(Path(pid, "task"))
	if err != nil {
		return nil, err
	}
	for _, thread := range threads {
		text, err := os.ReadFile(Path(pid, fmt.Sprintf("task/%d/children", thread)))
		if err != nil {
			return nil, err
		}
		list = appendPIDs(list, text)
	}
	return list, nil
}
