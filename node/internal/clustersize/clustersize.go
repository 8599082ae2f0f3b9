// Package clustersize defines when a cluster is large, for the lease protocol and Raft's transport alike.
package clustersize

import (
	"time"

	"github.com/supnode/supnode/fsm"
)

// Large is the number of live sessions from which an election is costly, because all of their nodes
// reconnect. Agents then stagger their reconnections (L7), and the leader waits longer before it steps
// down (F4).
const Large = 100

// staggerStep is added for every Large live sessions, which spreads reconnections to about 2,000 a second.
const staggerStep = int64(50 * time.Millisecond)

// Stagger returns S of rule L7, in ns. Tests set least, to make a small cluster behave like a large one.
func Stagger(liveSessions int, least int64, l fsm.Lease) int64 {
	return min(max(int64(liveSessions/Large)*staggerStep, least), l.TTL/6)
}

// IsLarge reports whether the state has at least Large live sessions.
func IsLarge(s *fsm.State) bool {
	live := 0
	for n := range s.Nodes() {
		if n.Live() {
			live++
		}
		if live == Large {
			return true
		}
	}
	return false
}
