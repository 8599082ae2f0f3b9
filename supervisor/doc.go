// Package supervisor defines supervisors and their children, and provides the [Handle] through which
// programs manage them. Most programs need only these names:
//
//   - [Ensure] starts a supervisor from [Options] unless it is running, and keeps its saved state. [Find]
//     returns an existing one. [Start] begins a new one, and erases the state of its predecessor.
//   - [Handle] starts, stops and lists its children, and [Handle.Wait] tells when it has given up.
//   - [ChildSpec] describes a child, with [Args] for its arguments or [ExecArgs] for a command.
//   - [Strategy] and [Restart] decide what restarts after an exit.
//   - [Selector] chooses a node, and [Selectors] registers custom rules.
//   - [Event] reports a change, such as a restart.
//   - [Problem] is the error of a request that the cluster refuses.
//
// For example:
//
//	pool, err := supervisor.Ensure(ctx, n, supervisor.Options{ // n is a *node.Node
//		Name: "pool", Strategy: supervisor.OneForOne, Selector: supervisor.RoundRobin,
//		Children: []supervisor.ChildSpec{{ID: "w1", Behavior: "pool-worker"}},
//	})
//	ref, err := pool.StartChild(ctx, supervisor.ChildSpec{ID: "w2", Behavior: "pool-worker"})
//	result, err := Process.Call(ctx, ref, task) // a message declared with package actor
//	err = pool.Stop(ctx, supervisor.ReasonShutdown)
//
// A manifest is a [Spec]. It can be decoded from JSON, completed with [Spec.WithDefaults] and checked
// with [Spec.Validate].
//
// # Errors
//
// The cluster reports errors as a [*Problem]. Use errors.As to get the typed error for its code, such
// as [*ChildNotFoundError].
//
// # Supervision rules
//
// The OTP rules are pure functions that package fsm applies to the replicated state. [Restart.OnExit]
// decides whether a child restarts, [Intensity.Count] enforces the restart limit, [Strategy.Reach]
// selects the siblings that restart with it, and [Choose] picks its node. Codes such as S15 refer to
// docs/internals/supervision.md.
package supervisor
