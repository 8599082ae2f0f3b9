// Package pause provides the clock of a local node, which stands still while the process is stopped by a
// debugger, a signal or the sleep of its host. Its leases and timeouts therefore outlast a pause. That is
// safe only if no other node can take over.
//
// # Timers
//
//   - The default timeout of a call, InitTimeout, ShutdownTimeout and restart delays: The pause does
//     not count.
//   - The lifetime of idempotency keys, the deadlines of their deliveries, and the wait for the
//     leader: The pause does not count.
//   - The time for which a child has run, as in Update.Monitor, MinHealthyTime and Backoff.ResetAfter:
//     The pause does not count.
//   - The Timeout of a scheduled run: The pause does not end a running attempt. It counts for an
//     attempt that has yet to start.
//   - The window of the restart limit: The pause counts, so crashes do not seem closer together than
//     they were.
//   - Alarms, schedules and the retries of durable messages: They follow the wall clock, so one that
//     has become due fires at once.
//   - A deadline that your code has set on a context: It expires as in any Go program.
//
// Pauses shorter than a quarter of a second count as running time, so a call can still time out if you
// hold down the key for a step. A slow disk has the same effect as a pause, for up to 30 seconds per
// write. A call that Init makes with its own context has a fixed deadline, towards which a pause does
// count.
package pause
