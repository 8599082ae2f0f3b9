// Package agent holds a node's lease, runs the children that the leader assigns, and stops them in
// time when the lease expires (A1–A5, A7, P3).
//
// A child starts only under an unexpired lease of the node's current session. At most one
// incarnation of a child runs on the node, and an incarnation starts only if it is newer than every
// one started or stopped before. If a fenced child has not exited by the deadline plus the fence
// budget F, the process exits.
//
// Commands with on_disconnect: keep are not fenced, and carry over into the next session (K3).
//
// [Machine] is a pure state machine from events to actions, which the simulation runs unchanged.
// [Driver] gives it a goroutine, a clock, the stream to the leader and the runners. A gate between
// the machine and the runners fences at the deadline even if the machine is stuck.
//
// A [Runner] must answer every Spawn with exactly one Ended, preceded by Started if init succeeded.
// A [Connector] should fail rather than return a stream to a follower, which wastes lease time.
//
// A process that is paused past its deadline fences before it handles any queued event. It then has
// [Lease.Grace] to read its guardian's confirmations.
package agent
