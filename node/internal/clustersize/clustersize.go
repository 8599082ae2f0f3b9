// Package clustersize defines when a cluster is large, for the lease protocol and Raft's transport alike.
package clustersize

import "github.com/supnode/supnode/fsm"

// Large is the number of live sessions from which an election is costly, because all of their nodes
// reconnect. Agents then stagger their reconnections (L7), and the leader waits longer before it steps
// down (F4).
const Large = 100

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
