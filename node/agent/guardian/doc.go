// Package guardian runs commands, the built-in exec behavior, so that none outlives its node's lease
// or the supnode process (A6, P0, P1).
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
// the next binary, which calls [Resume] instead of [Start].
//
// The program's own child processes are never killed or reaped. Package internal/mark describes how
// processes are attributed to commands, and internal/daemon is the guardian process.
//
// The package needs Linux 4.2 with CONFIG_PROC_CHILDREN, and 5.7 for cgroup limits. Before 5.3, the
// death of a supnode that is forking is noticed only when the fork completes.
package guardian
