// Package agent is an implementation detail that holds a node's lease, runs the children that the
// leader assigns, and stops them in time when the lease expires. Every node runs an agent, including
// the leader. Its counterpart is package node/internal/leader, and package lease defines the frames that the
// two exchange.
//
// Codes such as A1 and U4 cite the rules in docs/internals/protocol.md, which also explains why
// they are safe. Those that begin with S are in docs/internals/supervision.md.
//
// # Guarantees
//
// A child starts only under an unexpired lease of the node's current session. At most one
// incarnation of a child runs on the node, and an incarnation starts only if it is newer than every
// one started or stopped before. When the lease expires, the agent kills the children. If one has not
// exited within the fence budget, the process exits, because the leader is about to replace it.
//
// A process that is paused past its deadline fences before it handles any queued event. It then has
// [Lease.Grace] to read its guardian's reports that the commands have exited. If it is later still, it
// exits unless the runner can verify the fence.
//
// # Structure
//
// [Machine] is a pure state machine from events to actions, which the simulation runs unchanged.
// [Driver] gives it a goroutine, a clock, the stream to the leader and the runners. A gate between
// the machine and the runners fences at the deadline even if the machine is stuck.
//
//	leader ◀── stream ──▶ Driver ── actions ──▶ gate ──▶ runners
//	                       ▲ │ ▲                            │
//	                       │ ▼ └────────── inbox ◀──────────┘
//	                     Machine
//
// A [Runner] must answer every Spawn with exactly one Ended, preceded by Started if init succeeded.
// Package behaviors is the runner of actors, and package guardian is that of commands. A [Connector]
// should fail rather than return a stream to a follower, which wastes lease time.
//
// # Terms
//
//   - session: one registration of the node with the cluster. Leases and orders belong to a session,
//     and mean nothing in another.
//   - generation: a number that every restore of the cluster raises, which ends all sessions.
//   - incarnation: one run of a child. Later placements have higher incarnations.
//   - stream: the connection to the leader. The agent opens it with a Hello, which lists its
//     children, and the leader answers with a Welcome. A session outlives streams and leaders.
//   - renewal, grant: the agent's request for more lease time, and the leader's consent. The lease
//     then lasts until its deadline, which is one TTL after the renewal was sent.
//   - order: the leader's instruction to spawn or stop an incarnation. Orders can arrive late or
//     more than once.
//   - report: the agent's notice that an incarnation runs, has exited or has changed its readiness.
//     It is repeated until the leader acknowledges it.
//   - mark: the highest incarnation of a child that was started or stopped in this session.
//   - lapse: the permanent end of a session, usually because its lease was not renewed in time.
//   - fence: to kill the children after a lapse. The fence budget is the time allowed for that.
//   - keep command: a command with on_disconnect: keep. It is not fenced, and the next session
//     resumes it (K3).
//   - stagger: a delay that the leader of a large cluster sends with its grants. Agents spread their
//     retries over multiples of it, so that they do not all reach a new leader at once (L7).
//   - leave: a graceful shutdown, in which the leader moves the children to other nodes. A child
//     that cannot move is stopped in place (P3).
//   - extension: one long lease that covers a restart in place, during which the node replaces its
//     process and cannot renew (U4).
//
// # Files
//
//	contract                  the machine's events and actions, and the Runner interface
//	machine, status           the machine's state and its step; what it shows to the node
//	stream                    Hello and Welcome, registration, and the dispatch of frames
//	lease                     renewals, grants and lapses
//	child, marks              spawn and stop orders, and the events of the runners
//	report                    the reports that wait for an acknowledgment
//	keep                      what survives a lapse
//	leave                     graceful leaves
//	restart, handover         restarts in place, and the state that passes to the next process
//	recovery                  the record that outlives a crash, and the machine that continues from it
//	driver, driver_restart    the loop that steps the machine and performs its actions
//	link, inbox               the queues from the leader and from the runners to that loop
//	gate                      the second enforcement of the lease
//	mutant                    the rules that the simulation disables to test its own checks
//
// # The path of a start
//
// Functions without a type are methods of Machine.
//
//	Driver.serveStream  link.go    reads the frame with the spawn order and queues it for the loop
//	Driver.step         driver.go  reads the clock and steps the machine
//	handleFrame         stream.go  passes on the orders, unless the leader is deposed
//	handleSpawn         child.go   checks the session, the lease and the mark
//	startChild          child.go   raises the mark, records the child and emits Spawn
//	Driver.spawn        driver.go  chooses the runner of the child's behavior
//	gate.spawn          gate.go    checks the lease again and calls the runner
//	Driver.Sink         driver.go  queues the runner's Started when init has returned
//	handleStarted       child.go   queues the report that the child runs
//	sendReports         report.go  sends the report until the leader acknowledges it
//
// # The path of a stop
//
//	handleFrame     stream.go  passes on the stop orders of a frame before its spawn orders
//	handleStop      child.go   finds the child, or else raises the mark and reports the exit at once
//	requestStop     child.go   emits Stop with the order's timeout
//	Driver.perform  driver.go  passes Stop to the runners, which kill the child after the timeout
//	Driver.Sink     driver.go  tells the gate about the runner's Ended, and queues it
//	handleEnded     child.go   forgets the child and queues the report of its exit
//	sendReports     report.go  sends the report, which frees the child's slot when it is applied
//
// A child that exits by itself takes the last three steps. "The path of a crash" in package fsm
// continues from there.
//
// # The path of a lapse
//
//	renew             lease.go    sends renewals, but no grant arrives
//	checkStream       stream.go   closes the silent stream, so that the driver looks for a leader
//	lapseIfExpired    lease.go    finds that the deadline has passed
//	lapse             lease.go    drops the session, sets exitAt and emits Fence
//	gate.fence        gate.go     refuses further spawns and has the runners kill the children
//	handleEnded       child.go    forgets each fenced child without a report
//	StepAll           machine.go  emits Exit if a fenced child still runs at exitAt
//	register          stream.go   otherwise asks for a new session, once a leader is connected
//	handleRegistered  stream.go   begins that session
//	handleGrant       lease.go    sets its first deadline, after which children can start again
//
// If the machine is stuck, gate.enforce fences and exits in its place. If the whole process is, the
// guardian's own timer kills the commands (A6). Meanwhile the leader starts the children elsewhere,
// as "The path of a lost node" in package node/internal/leader shows.
package agent
