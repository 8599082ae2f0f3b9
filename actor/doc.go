// Package actor provides behaviors that supervisors run as children, typed messages, and refs that
// address a child on any node. Most programs need only these names:
//
//   - Define messages with [DefineCall] and [DefineCast], and send them to a [Ref].
//   - Write a behavior with [New], [OnCall] and [OnCast], or run a function with [Func].
//     Give the behaviors to a node in a registry from [NewRegistry].
//   - Keep state with [Context.Checkpoint] and [Context.Restored], and release resources with [Context.Cleanup].
//   - Act later with [Context.SetAlarm], and reliably on another actor with [Send] and [Context.Accept].
//   - Run one actor per key with Ref.OrStart, [Context.PassivateAfter] and [Context.Delete].
//
// For example:
//
//	var Process = actor.DefineCall[Task, Result]("pool.process")
//	var Reset = actor.DefineCast[struct{}]("pool.reset")
//
//	worker := actor.New("pool-worker", func(c *actor.Context, args Args) (*state, error) { … })
//	actor.OnCall(worker, Process, func(c *actor.Context, s *state, t Task) (Result, error) { … })
//	actor.OnCast(worker, Reset, func(c *actor.Context, s *state, _ struct{}) error { … })
//
//	behaviors := actor.NewRegistry()
//	behaviors.Register(worker)
//
//	res, err := Process.Call(ctx, ref, Task{…})
//
// # Guarantees
//
//   - An incarnation (one start of a child) handles one message at a time, only after its init has
//     returned and only while its node holds a lease.
//   - A call is executed at most once. If it reached no handler, it is retried on the next
//     incarnation.
//   - Messages from one goroutine to one incarnation arrive in order.
//   - A call returns a reply or an error. A cast is queued or rejected. Casts that are dropped
//     after being queued are counted.
//   - A graceful stop or move handles the accepted messages first, within the shutdown timeout.
//   - A stop, a restart or a deploy never deletes the saved state of a key that is not temporary, even
//     if the deploy removes its supervisor. See docs/reference/saved-state.md.
//   - An idle actor holds no goroutine and no buffer.
//
// # Message values
//
// Local messages are not copied, so do not modify a value after sending it. Between nodes, values
// of up to 8 MiB are encoded with package wire. A value that would not arrive intact, such as a
// struct with a nonzero unexported field, is rejected with a [*MessageError]. Package supnodetest
// encodes local messages too, so that tests find such values regardless of placement.
//
// # Background work
//
// Run slow work with [Context.Go], and report the result with a cast to [Context.Self] or with
// [Later]. [Context.After] and [Context.Every] schedule messages. All of these end with the
// incarnation. [Context.SetAlarm] schedules a message that outlives it.
//
// Go cannot interrupt a goroutine. A killed child counts as stopped only when its handler returns,
// so long-running handlers must watch their [Context].
//
// # Runtime types
//
// The types that connect actors to a node are marked as deprecated, because applications do not need
// them. They keep working. To run a behavior without a cluster, use package actortest.
package actor
