// Package timeleft holds the rules that depend on the remaining time of a lease. A renewal reports that time, which
// tells the leader both whether the renewal is urgent (L1) and whether the node is late (F3).
package timeleft

import "github.com/supnode/supnode/fsm"

// BoundWait limits a wait that spares the servers some load to half of the remaining lease, so that no series
// of such waits outlasts it (L7). A node without a lease has nothing to lose, and waits in full.
func BoundWait(wait, left int64) int64 {
	if left <= 0 {
		return wait
	}
	return min(wait, left/2)
}

// IsUrgent reports whether the leader must confirm a renewal at once.
func IsUrgent(ttl, reported int64) bool { return reported <= urgentButTimely(ttl) }

// urgentButTimely is the longest time that leaders of every version take as urgent.
func urgentButTimely(ttl int64) int64 { return ttl/2 - 1 }

// Urgent returns what a node on a slow network reports instead of left, so that its renewal is confirmed at once (L7).
func Urgent(l fsm.Lease, left int64) int64 {
	if left >= l.LateBelow() {
		return urgentButTimely(l.TTL)
	}
	return min(left, urgentButTimely(l.TTL)-1)
}

// Spare returns how much later a renewal could have been without being late. It is negative for a late one.
func Spare(l fsm.Lease, reported int64) int64 {
	if reported == urgentButTimely(l.TTL) {
		reported = l.TTL - l.H
	}
	return reported - l.LateBelow()
}
