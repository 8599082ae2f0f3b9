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
//     if the deploy removes its supervisor. See docs/internals/saved-state.md.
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

// # Messages between versions of a program
//
//   - The sender lacks a field: The receiver sees its zero value.
//   - The receiver lacks a field that is zero: The message is delivered.
//   - The receiver lacks a field that is set, or its type is incompatible: A call fails with
//     *actor.MessageError; a cast is dropped and counted as lost.
//   - The same, in a reply: The call was executed, and fails with MessageError.Answer set.
//   - The receiver has no handler: A call fails with ErrUnhandled; a cast is dropped and counted.
//
// # Traces and metrics
//
//   - A call or a cast, to any node: Continues the trace of the context that it was sent with.
//   - A durable message: Continues the trace of the handler that sent it, in every attempt.
//   - A function started with Context.Go: Continues the trace of the handler that started it. Start
//     endless loops in init.
//   - A timer or an alarm: Starts a new trace, so that periodic work does not extend one trace
//     forever.
//   - Init, Terminate, and messages whose names begin with actor., such as actor.Up and actor.Down:
//     Have no span.
//   - A message sent over HTTP: Continues the trace in the header "Supnode-Trace: traceparent=VALUE".
//
// A span ends when its handler returns, even if the handler has deferred its reply with actor.Later. A
// trace context can have 1,024 bytes. If you also propagate baggage and exceed that size, the longest
// fields are omitted.
//
// A handler's time includes its checkpoints and the calls that it waits for, but not work started with
// Context.Go. A node times only the first 1,000 handlers of each behavior in each second, so that
// measuring does not slow down busy actors. Above that rate, the histogram is a sample, and its count
// is lower than the number of messages. A mailbox can then also appear up to 31 messages longer than
// it is.
