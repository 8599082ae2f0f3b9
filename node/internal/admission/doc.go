// Package admission checks the requests that can start a child before the leader proposes them, so
// that no child is stopped for a start that must fail. A dry run passes the same checks.
//
// Package fsm says what each command would start (fsm.Intent), so a check need not know the commands.
// To add a check, add an entry to a list in checks.go. The checks are advisory: the state can change
// before the request is applied, so a rule that safety depends on belongs in Apply.
//
// # Add an admission check
//
// A check that needs more than the replicated state, such as a node's files or ports, runs on the
// leader before it proposes a request. Add a method of candidate and its entry to checks or, if actors
// need not pass it, commandChecks (node/internal/admission/checks.go). It then sees the spec of every
// request that can start a child, and of every dry run. The moves of drains and rebalancing pass only
// Checker.Unfit. If the check needs something from the node, add a field to Checker and set it in
// node/server_admission.go.
//
// A check judges the child, never the kind of request that brings it. If it refuses an unsafe child, add that child
// to TestEveryPathRefusesAnUnsafeChild.
//
// In admission_test.go, declare a fault, make world cause it, and add it to symptoms and to the list
// in TestEveryRequestPassesEveryCheck. Mark it exempt in the routes that it does not concern.
package admission
