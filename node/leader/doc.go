// Package leader implements the work of the Raft leader: granting leases, detecting dead nodes,
// placing and moving children, and batching proposals (L1–L4, R1, P2, P3).
//
// [Machine] is a deterministic state machine: it takes events, the time and the replicated state,
// and returns actions. [Driver] runs it with a real clock, network and log. Both live for one term,
// from the moment its Establish entry is applied until a proposal has an unknown outcome (L4).
// Apart from leases, everything they hold can be rebuilt from the replicated state.
//
// # Guarantees
//
//   - A renewal is granted only after a majority has confirmed the leadership since it arrived,
//     and only to a live session that this leader has not proposed to end (L1, L4, L8).
//   - A session is declared dead after a refused connection (P2), or W after both the arrival of
//     its last granted renewal and the start of the term (L2, L3).
//   - Waiting commands are batched into one entry with the placements they are predicted to need.
//     At most MaxInFlight entries are outstanding, each within MaxCommands, MaxPlacements and
//     MaxEntryBytes.
//   - Orders to agents are repeated until the state shows their effect. Placement is
//     level-triggered: an event only causes the state to be examined again.
//   - A child is moved off a node only if another node can run it.
package leader
