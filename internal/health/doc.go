// Package health declares every kind of problem that a cluster can report, with its severity and remedy.
//
// The services of a node find the problems, and Node.Problems merges them into one list. supnode status, the
// dashboard, the webhook and the metric supnode_problems only display that list. To add a kind, declare it in
// kinds.go, give a service a finder for it, and run this package's tests with -update to rewrite the manual's table.
//
// # Alerts and crash loops
//
// The alert SupnodeProblem fires when a critical problem has lasted for 30 seconds or a warning for
// three minutes, unless its kind has an alert of its own. For service_down, it ends a minute after the
// problem, so that it keeps firing while the leader changes. The other alerts that the leader reports
// can end at a change of the leader and fire again.
//
// A child that keeps crashing is judged by its last ten runs, so its problems do not come and go with
// each restart.
//
//   - A crash is an exit with an error, or a failed start. A permanent child also crashes if it exits
//     with status 0 within two seconds of becoming ready. If it exits normally after that, it has a
//     minute to be ready again. The runs of a schedule never count.
//   - A run is short if it lasts less than ten seconds, or less than the child was down before it.
//     After three short runs in a row, the child counts as not ready even while it runs, and so do the
//     children that restart with it. That adds service_down or degraded to crash_loop.
//   - A loop with longer runs is only the warning crash_loop, unless a restart takes more than a
//     minute.
//   - The loop ends when the child is stopped or changed, or has run for 30 seconds and for twice as
//     long as in any of its last three runs. Ten minutes are always enough.
package health
