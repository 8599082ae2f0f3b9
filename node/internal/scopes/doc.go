// Package scopes decides what a token that is limited to apps may ask of the cluster (docs/operating/security.md).
//
// Such a token may use what its apps use, what it was granted, and the secrets that are named after its apps. It gets
// no access to a host.
//
// # Terms
//
//   - A claim is something that a spec uses outside its app: a secret, a host and path, a port, a global name, the
//     right to run a command outside a container, or access to the host.
//   - An app holds the claims of its current specs, whether it runs or is stopped. An operator can therefore add a
//     secret to an app without replacing the token that deploys it.
//   - An app that holds access to the host is locked. A limited token can only read it, because new code or a console
//     would pass that access on.
//   - An outside app is one that the token does not match, or that is locked.
//
// # The path of a request
//
// The gate of package admin refuses operations by their class, and paths that name another app. Package node then
// calls [Checker.CheckQuery] for a read. For a change, the leader calls [Checker.CheckRequest] before any
// hook or download, and [Checker.CheckProposal] on the command that it is about to propose.
// These trust only the app that the command itself names. A refusal never names another app, and
// does not depend on whether the object exists.
//
// These checks are outside Apply. An operator's change that commits between a check and its proposal therefore
// counts only for the next request. The command then still has only claims that were allowed a moment before.
//
// # Add a field or a command
//
// Add one line to a table in rules.go. Until then, a limited token cannot use it, a spec with the field locks its app,
// and a test fails. The tables list what is allowed, because a list of what is forbidden misses new fields.
package scopes
