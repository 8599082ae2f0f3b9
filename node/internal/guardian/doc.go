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
//
// # Allowed programs
//
// A program is checked against exec.allow only at its start, so removing it from that list does not
// stop a command that is already running.
//
// # Stops and daemons
//
//   - A process ignores the signal, starts after it, or has left the process group. The stop does not
//     wait for it, and kills it once the others have exited. A shell's background jobs ignore SIGINT
//     and SIGQUIT.
//   - A process handles the signal but keeps running, such as a server that only closes its port. The
//     stop takes the whole shutdown_timeout, and the replacement waits.
//
// If a stop kills other processes than the main one, the command that asked for it warns that it
// "killed leftover processes", and names them. The names are also in "supnode show shop/cache" and in
// the node's log.
//
// The warning omits the workers of a pool, which are processes with the name of the main process, such
// as the workers of nginx. The Python processes of a Python program count as workers too, but the
// subshells of a shell do not. Besides the processes that it has waited for, a stop examines only 15,
// and needs a recent kernel for that.
//
// All descendants die with the command, even if they call setsid or change user. An orphan that
// changes its file lock limit ("ulimit -x") and its timer slack, by which supnode recognizes it, is
// killed when any older command exits. The protocol lists the cases in which a process can survive.
//
// Without CAP_SYS_PTRACE, supnode cannot see the sockets of a program with file capabilities. To
// forward a connection, it then assumes that the program owns its user's listeners that no visible
// process holds.
//
// apply warns about the clients of other daemons that it recognizes, such as "docker run" and
// systemd-run. Processes under su or "podman run" die with the command, but escape its limits.
//
// # Limits and the memory reserve
//
// When memory runs out, the kernel kills commands before the node, because they get an oom_score_adj
// of 500 and must leave it a reserve. On a host with swap, a command with limits.memory is bounded
// only by that limit. Commands inherit supnode's ulimit values.
//
// open_files sets "ulimit -n", up to supnode's hard limit. Unless supnode is root, it disables the
// program's setuid bit, and with user it needs CAP_SYS_RESOURCE.
//
// A command with limits may create cgroups below its own, but command probes then fail while it
// enables controllers for them. Where a delegated cgroup is available, a command with a named volume
// gets its own cgroup even without limits, so that a backup can pause it. The other commands share one
// cgroup, and must not freeze it.
//
// With a delegated cgroup v2, the node keeps exec.memory_reserve of the available memory free. It sets
// memory.max, the cap, on a cgroup that holds its commands. The reserve takes at most a quarter of the
// memory that is left for commands.
//
//   - The cap follows the memory that other programs use, but never falls below what the commands have
//     needed within the last day. Free huge pages count as room where the kernel charges them to
//     cgroups.
//   - At the cap, the kernel kills the largest process. If the commands thrash there for a few seconds
//     and cannot swap, the node kills that process itself.
//   - On a host with swap, a command with limits.memory runs outside the cap, together with its probes
//     and "supnode exec". The node decides that when the command starts.
//
// # Probes
//
// A probe is an http request, a tcp connection or a command. Redirects are not followed and
// certificates are not verified. The headers of a request are not secret. If the port is published
// with proxy_protocol, the probe finds out whether the command expects that header. A liveness
// interval can be as short as 100 ms, and a timeout or a readiness interval 10 ms.
//
//   - An http probe of a path, or of the route's port on loopback, sends the route's first host as
//     Host, and X-Forwarded-Proto. If all hosts are wildcards, www stands for *.
//   - Some servers show their health page only to localhost, so after a status of 400 to 499 the probe
//     is repeated without these headers.
//   - A first start or an update still fails if the application does not allow the host at all. Django
//     answers 400 in that case, and Rails 403. The node recognizes it by requesting /robots.txt, which
//     then gets the same status with the host, but not without it. To skip this check, write "headers:
//     {Host: localhost}".
//   - Unless you set recheck, the probe is repeated every 5 s and may take 30 s, so a busy replica
//     stays ready. One timeout makes the replica unready, as do three other failures in a row. If
//     requests queue for more than 30 s, set a longer ready.timeout. Without a probe, the node checks
//     that the command still listens.
//
// A running command keeps the probes that it was started with when its route changes.
//
// A command that fails its liveness probe three times in a row is killed with SIGKILL and handled as a
// crash. A probe program has the command's environment and directory, and must match exec.allow. A
// node runs 256 probes at a time; the rest wait without failing.
//
// A command with "ready: {notify: true}" or watchdog gets NOTIFY_SOCKET. supnode handles READY,
// STATUS, ERRNO, MAINPID, EXTEND_TIMEOUT_USEC, WATCHDOG, WATCHDOG_USEC, STOPPING and BARRIER as
// systemd does with NotifyAccess=all. There is no file descriptor store, and no message delays the
// expiry of a lease.
//
// "watchdog: 30s" corresponds to WatchdogSec=30. On expiry the main process gets SIGABRT, and the exit
// counts as a crash.
//
// # Usage and consoles
//
// Usage includes subprocesses and probes. Each node samples /proc every 5 seconds and keeps 120
// samples. Memory is the anonymous resident memory of all processes, plus the largest file-backed and
// shared part of any one, so copy-on-write pages count once per process.
//
// The program of "supnode exec" is killed when the client exits or is silent for about 15 seconds, when
// its token is revoked, when the child exits, or when a node on the way restarts. In a container, a
// daemon that it started lives until the container exits. A node runs at most 64 such programs.
//
// The socket SUPNODE_CHILD_SOCKET accepts up to 16 connections, and only from the command's own
// processes.
//
//   - "GET /checkpoint": 200 with the data, or 204 if there is none.
//   - "PUT /checkpoint", "DELETE /checkpoint": 204 once committed. 409 stale: a newer incarnation
//     exists, so exit. 413: over 64 KiB. 503: outcome unknown, retry.
//   - "GET /me": The child, as in "supnode show -o json".
//
// # Platforms
//
// A node refuses to start without the files and system calls that keep a child from running twice. The
// error names the missing one.
//
//   - flock keeps two nodes out of one data directory.
//   - timerfd_create on CLOCK_BOOTTIME ends a lease on time, also after a suspension.
//   - With exec.enabled, prctl and /proc/PID/task/TID/children let the node find every process of a
//     command.
//
// A node runs without the following sources of information:
//
//   - /proc/vmstat and a memory cgroup: The node cannot say that a process was killed for lack of
//     memory.
//
//   - /proc/stat: "nodes list" shows no CPU usage.
//
//   - /proc/meminfo: "nodes list" shows no memory usage. Children with reserve.memory do not fit until
//     you set node.capacity.memory.
//
//   - The size of a file system: The node keeps no reserve on it and does not warn when it fills, so
//     set exec.logs.max_total. If a sandbox forbids statfs altogether, "nodes list" shows no usage at
//     all.
//
//   - Birth times of files, or statx: A request for output that rotation has deleted can return later
//     output of the same child.
//
// gVisor lacks the attributes by which supnode recognizes the processes of a command, with these effects:
//
//   - A process whose parent has exited, such as a daemon, is killed when any older command on the
//     node exits, or when the lease ends despite "on_disconnect: keep".
//
//   - A stop can kill processes that it has not waited for without a warning.
//
//   - If supnode and its guardian are killed together, a process that has cleared its environment
//     survives the node's restart.
//
// gVisor does not show which signals a process ignores. A stop therefore waits for such a helper too,
// until shutdown_timeout ends.
//
// gVisor also lacks sock_diag, so connections to a command are slower, and fail if commands share a
// port with SO_REUSEPORT. For the same reason, a node cannot tell the host's users apart, and "supnode
// dev" requires a token. It does not identify the client of a Unix socket, so the node closes
// connections to SUPNODE_CHILD_SOCKET, and commands have no checkpoints. The figures for CPU and
// memory usage are missing or too high.
package guardian
