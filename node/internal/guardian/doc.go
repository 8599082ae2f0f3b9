// Package guardian is an implementation detail that runs commands, the built-in exec behavior, so that
// none outlives its node's lease or the supnode process (A6, P0, P1).
//
// The guardian is a second process started from the same binary. It forks all commands, shares a
// lease timer with supnode, and kills the commands when the timer fires or supnode exits. [Runner] is
// its client inside supnode. It resolves commands, runs probes, applies cgroup limits, reports exits,
// and acts as a second fence if the guardian fails. [Logs] stores and reads output.
//
// An exit is reported only after all descendants and probes of the command are dead. The listener
// and lock that the guardian inherits stay open until all commands are dead.
//
// A program that uses this package must call [RunIfGuardian] first:
//
//	func main() {
//		guardian.RunIfGuardian()
//		lock, err := guardian.Acquire(ctx, "data/guardian.lock", 10*time.Second)
//		...
//		guardian.KillLeftovers(ctx, nodeID, guardian.FormerNodes("data")...)
//		runner, err := guardian.Start(guardian.Config{Lock: lock, ...}, sink)
//	}
//
// In a restart in place, [Runner.Freeze] and [Runner.Save] hand the guardian and its commands over to
// the next binary, which calls [Resume] instead of [Start]. After a crash, the next process calls
// [Reclaim] with the records that the node's keeper has held.
//
// The program's own child processes are never killed or reaped. Package internal/mark describes how
// processes are attributed to commands, and internal/daemon is the guardian process.
//
// The package needs Linux 4.2 with CONFIG_PROC_CHILDREN, and 5.7 for cgroup limits. Before 5.3, the
// death of a supnode that is forking is noticed only when the fork completes.
//
// Codes such as A6 cite the rules in docs/internals/protocol.md, and those that begin with S the rules
// in docs/internals/supervision.md.
//
// # Terms
//
//   - task: the runner's record of one incarnation of a command
//   - order, report: a message to the guardian, and one from it (package internal/wire)
//   - sink: the function through which the runner passes events to the agent
//   - session: the period for which the node holds its lease; a lapse is its end by expiry
//   - fence: killing the commands of a session that has ended. The guardian is the first fence, and
//     the runner is the second.
//   - keep command: a command with on_disconnect: keep, which the fences spare
//   - mark: a value that processes inherit, and that shows their node and command
//   - drain: the time before the stop signal in which open connections may finish
//   - survivor: a process that outlives the main process of its command
//   - guest: a program that supnode exec runs beside a command
//   - pause: commands are suspended for a backup; freeze: the runner is suspended for a handover
//   - conmon: Podman's monitor, which is the parent of a container's first process and counts as the
//     main process of the command
//   - private container: a container with network: private, which reaches its siblings by name
//   - bundle: an uploaded archive of files; tree: the directory into which it is unpacked
//   - child socket: the Unix socket through which a command calls its node
//   - preflight: a check that a command could start, without starting it
//   - route: in a spec, the HTTP hosts that a command serves; in the dial files and in [Route], an
//     address that leads to one of the command's sockets
//   - detail, cause: two descriptions of an exit, of which only the detail may quote a program
//
// # Layers
//
// The prefix of a file's name gives its layer. A file uses only its own and lower layers, which
// test/architecture checks. From the bottom up:
//
//	config, allow, lock, logs,  the exported types that exist on every platform
//	route, signal, usage
//	program                     from a spec to a spawn request: environment, paths, bundles
//	host_                       processes, pipes and sockets, without any knowledge of tasks
//	task                        the state of a task, with one type for each concern
//	runner                      Runner, its access to tasks and the guardian, and the lease
//	setup, dial                 work that may block: preparing a command, and connecting to it
//	lifecycle_                  the steps of a start, of probes, of a stop and of an exit
//	loop                        the event loop, which turns requests and reports into those steps
//	api                         the constructor, and the requests of the agent and of clients
//	handover                    restarts in place, and the recovery from a crash
//
// # Goroutines
//
// One goroutine, the event loop, takes all steps of tasks and calls the sink. Callers, timers and
// background work record a fact in a task with touch, and the loop then calls applyRequests for that
// task. The lease does not depend on the loop: Lease and Fence set the guardian's timer themselves,
// and the second fence has its own goroutine.
//
// # The path of a start
//
//	Spawn           api.go              adds a task and wakes the loop
//	prepare         lifecycle_start.go  waits for bundles and images, and then starts init_timeout
//	setUp           setup.go            resolves the command and opens its resources, in the background
//	onPrepared      lifecycle_start.go  queues the task
//	dispatch        lifecycle_start.go  checks that its session is still live
//	sendSpawn       lifecycle_start.go  sends the order; the guardian checks its timer and forks
//	onStarted       loop_reports.go     records the PID
//	awaitReady      lifecycle_ready.go  begins the readiness check, if there is one
//	markReady       lifecycle_ready.go  reports Started, and begins the liveness probes
//
// # The path of a stop
//
//	Stop            api.go              touches the task, which refuses new connections from now on
//	scheduleStop    lifecycle_stop.go   sets the deadlines of the drain and of the kill
//	advanceRunning  loop_requests.go    ends the probes
//	advanceStop     lifecycle_stop.go   waits for the open connections
//	sendStopSignal  lifecycle_stop.go   asks the command to exit; the guardian then waits for its survivors
//	killGroup       runner_orders.go    kills it if the deadline passes
//	onExit          loop_reports.go     learns from the guardian that all its processes are dead
//	cleanUp         lifecycle_exit.go   empties its cgroup
//	reportExit      lifecycle_exit.go   derives the exit reason
//	finish          lifecycle_exit.go   releases its resources and reports Ended
//
// A command that exits by itself takes the same path from onExit on.
//
// # The path of a lapse
//
// If no grant arrives in time, the shared timer fires and the guardian kills the commands. It needs
// no help from supnode for that. The runner follows:
//
//	Lease           runner_lease.go     has set the timer and the second fence's alarm at each grant
//	onReport        loop_reports.go     learns of the lapse, unless a late Lease notices it first
//	lapse           runner_lease.go     ends the session for good
//	handleRequests  loop.go             reports GuardianLapsed
//	dispatch        lifecycle_start.go  ends the tasks that have not been sent
//	onExit          loop_reports.go     ends the others as the guardian confirms their deaths
//
// If the guardian does not confirm them, the second fence takes over:
//
//	killGroups      runner_lease.go     kills the process groups after half of the fence budget
//	checkFence      runner_lease.go     kills the guardian if exits are still unconfirmed
//	onGuardianExit  loop_relaunch.go    kills every process with the node's mark
//	onSwept         loop_relaunch.go    reports GuardianLost and the exits, and schedules a new guardian
package guardian
