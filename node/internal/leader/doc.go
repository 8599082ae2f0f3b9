// Package leader is an implementation detail that does the work of the Raft leader: granting leases,
// detecting dead nodes, placing and moving children, and batching proposals.
//
// [Machine] is a deterministic state machine: it takes events, the time and the replicated state,
// and returns actions. [Driver] runs it with a real clock, network and log. Both live for one term,
// from the moment its Establish entry is applied until leadership ends or a proposal has an unknown
// outcome. Apart from leases, everything they hold can be rebuilt from the replicated state.
//
// Codes such as L4, P2 or F1 cite the rules in docs/internals/protocol.md. Codes that begin with S
// cite the rules of supervision in docs/internals/supervision.md and live-change.md.
//
// # Guarantees
//
//   - A renewal is granted only after a majority has confirmed the leadership since it arrived,
//     and only to a live session that this leader has not proposed to end (L1, L4, L8).
//   - A session is declared dead only after a refused connection (P2), or when a lease and the time
//     for fencing have passed since both its last granted renewal and the start of the term (L2, L3).
//   - Waiting commands are batched into one entry with the placements they are predicted to need.
//     At most MaxInFlight entries are outstanding, each within MaxCommands, MaxPlacements and
//     MaxEntryBytes.
//   - Orders to agents are repeated until the state shows their effect. Placement is
//     level-triggered: an event only causes the state to be examined again.
//   - A child is moved off a node only if another node can run it.
//
// # Terms
//
//   - agent: the part of every node that runs children; it keeps one stream open to the leader
//   - session: the period from a node's registration until it leaves or loses its lease; a session
//     is live until an entry ends it, and never becomes live again
//   - member: the leader's unreplicated state for one node
//   - renewal: an agent's request for a lease, sent once per renewal interval (fsm.Lease.H, the
//     setting heartbeat_interval)
//   - grant: the answer to a renewal, which lets the agent run children for one TTL
//   - lapse: the end of a session as its agent sees it, usually because no grant came in time; the
//     agent then fences (kills) its children
//   - confirmation: proof that no later leader had been elected when a renewal or a read arrived
//   - round: a confirmation without a disk write, in which a majority of the voters report no higher
//     term
//   - fast path: [Renewals], which grants the renewals of approved sessions without waiting for the
//     Machine
//   - probe: a connection attempt to a node without a stream; a refusal can prove that it is dead
//   - slot: a child's exclusive right to run on one node (package fsm)
//   - order: a spawn or a stop that the leader derives from a slot and sends to its agent
//   - departure: the moves of children off one node, for a drain, leave, restart or rebalance
//   - stagger: the period over which the agents of a large cluster spread their reconnections
//   - extension: one long lease that covers a node's restart in place
//   - hold: the wait after a restore or recovery, during which nothing is placed
//   - mutant: a deliberate violation of one rule, which the simulation must detect
//
// # Files
//
// Only the driver files use goroutines, clocks and I/O.
//
//	contract, machine             events and actions; Machine and the order of work in a step
//	member, copies                streams, sessions and registration; cloned data directories
//	grant, confirm                renewals and reads that wait for a confirmation
//	renewals, rounds, stagger     the fast path, the counting of rounds, and large clusters
//	failover                      probes, timeouts and NodeDown
//	disconnect, unresponsive      keep commands of lost nodes; nodes that may be lost
//	generation, cold_start        the waits after a restore, a lowered TTL and a full outage
//	returns                       the wait for nodes that return together after other outages
//	batch, log, activity          queued commands; building entries and handling their results
//	parts, stage                  work and manifests that span several entries
//	placer, placement             the slots that need a node; the choice of that node
//	spread, reserve, custom       replica spreading, memory reservations and custom selectors
//	assign, pacing, secrets       orders to agents, the pace of bulk starts, and secrets for spawns
//	moves, move_check, handover   drains and rebalancing; leadership transfer off a drained node
//	goodbye, shutdown, restart    graceful leaves, stop order across nodes, and restarts in place
//	schedule, alarm, message      scheduled jobs, alarms and durable messages, built on timer_heap
//	driver, driver_*              the loop, requests, rounds, probes, selectors and streams
//	mutant                        the simulation's mutants
//
// # The driver's goroutines
//
// Only loop, which runs in the goroutine of [Driver.Run], touches the Machine. In the diagrams, the
// names within arrows are channels.
//
//	readFrames (per stream) ─┐
//	callers of Ask, ReadIndex┼─inputs─▶ loop ──frames──▶ writeFrames (per stream)
//	probes, selectors, checks┘          ▲  │
//	                                    │  └──entries──▶ submitEntries ──▶ Raft log
//	                                 applied                   │
//	                                    │                      │
//	                              awaitApplied ◀────futures────┘
//
// The loop sleeps until its timer fires or a sender signals the channel wake. It then passes the
// queued events to one step, and executes the resulting actions without waiting for the log or for
// an agent.
//
// A renewal goes to the loop, and also to the fast path, which grants it even if the loop is busy:
//
//	readFrames ──dueChanged──▶ confirmOverdue    loop
//	    │                            │            │
//	    │ Renewals.ask               ├────────────┘
//	    │                            ▼ startRound
//	    ▼       Renewals.Answer
//	Renewals ◀──────────────── queryTerm (per voter)
//	    │
//	    └──grants──▶ writeFrames, once a majority has answered
//
// Run waits for all of these goroutines, except for a call of a custom selector that hangs.
//
// # The path of a lost node
//
// The leader learns in one of two ways that a node's children are gone. If the node's process dies
// while its host stays up, the kernel closes its stream and refuses new connections:
//
//	streamDown            member.go        revokes the fast path; a broken stream proves nothing
//	probe                 failover.go      asks the driver to dial the node
//	Driver.probe          driver_probe.go  redials until the connection is refused
//	probeFinished         failover.go      records the refusal as proof, if fast_failover allows it
//	declareDead           failover.go      acts on the proof; 100 ms later if the node supports exec
//
// By default, only a refusal on the leader's own host is proof. Otherwise, and if the host fails or the
// network is cut, the session times out. This does not depend on the stream breaking:
//
//	answerRenewals        grant.go         sets the expiry to downAfter past each granted renewal
//	timeoutAt             restart.go       also waits for earlier leaders' leases and for extensions
//	declareDead           failover.go      runs at that time, when the node has fenced its children
//	revokeAndCheckExpiry  failover.go      makes sure that the fast path has granted nothing later
//
// Both ways continue alike. The leader ends the session and chooses new nodes:
//
//	queueNodeDown         failover.go      stops all grants to the session and queues NodeDown
//	propose               log.go           puts the command into the next entry (buildEntry)
//	planPlacements        placer.go        predicts the slots that it will free (predictTargets)
//	entryPlan.place       placement.go     adds a placement for each to the same entry
//
// Once the entry commits, every server applies it in package fsm:
//
//	nodeDown              session_loss.go  ends the session; without proof, keep commands stay held
//	loseNode              session_loss.go  emits node_failure_detected and collects the slots
//	freeLost              otp_report.go    frees the slots and restarts by the supervisor's strategy
//	place                 otp_pending.go   validates the node that the leader chose
//	assignNode            edit.go          records the new incarnation
//
// The leader then starts the children on their new nodes:
//
//	entryApplied          log.go           visits each slot that the entry changed
//	updateOrder           assign.go        queues a spawn for a slot that is now Placed
//	queuePlacement        placer.go        queues a slot that still needs a node for the next entry
//	sendOrders            assign.go        sends the spawns; repeatOrders resends them if necessary
//
// Some children are placed only by a later entry, such as those with dependencies and those whose
// siblings must stop first. A child is Running once its new agent's report is applied.
//
// # Ticks
//
// Rule L9: Ticks advance cluster time while nothing else is proposed. They are H apart while a
// rollout, a dependency or a hold is waiting. Otherwise the gap is a quarter of the time since the
// last activity, from H to 20 s, so a leader change delays a timer or restart window only by a
// fraction of its length. No Tick is proposed while an entry is pending. Every entry is activity,
// except Ticks and housekeeping, which starts no timer: recording the use of a volume, recording a
// backup and deleting unused bundles.
package leader
