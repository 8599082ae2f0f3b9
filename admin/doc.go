// Package admin serves a node's HTTP API: JSON requests and responses, RFC 9457 errors and an
// OpenAPI document at /openapi.json. It is stateless. Each request becomes a command or a query
// of the node, which forwards it to the leader if necessary.
//
// A program that embeds a node needs only [New] and [Options], and [Listen] unless it has its own HTTP
// server:
//
//	server, err := admin.Listen("127.0.0.1:8101", "", "", nil)
//	server.Handle(admin.Starting())
//	go server.Serve()
//	n, err := node.Start(ctx, config)
//	handler, err := admin.New(n, admin.Options{Slog: slog.Default()})
//	server.Handle(handler)
package admin

// # Add an operation to the HTTP API
//
//  1. Call register in one of the …Routes methods that newAPI (admin/admin.go) calls. admin/notify.go
//     is a short example. List the operation's error codes with "Responses: refuses(…)".
//  2. Embed param.Writing in the input of a change, and pass its idempotency key on. If the change
//     rejects the body {}, add a valid one to sampleBodies (admin/idempotency_test.go). A read embeds
//     param.Reading, or param.Patience if it offers no stale answer.
//  3. Submit a log command with a.node.Do, or read the state with a.read. If the operation needs
//     another method of the node, add it to the interface in internal/api/backend. Export it from Node
//     only if applications need it.
//  4. By default, a GET needs the role viewer, and a change needs operator. Set another role in the
//     metadata needs, and list it in TestEveryNodeEnforcesRouteAuthorization (admin/authz_test.go).
//     Every change and every operation for admins is audited; give a read that exports data "audited:
//     auditAlways".
//     Give the operation a class in admin/classes.go, which says how a token that is limited to apps
//     may use it.
//  5. Give each text field that viewers can read the tag output (package internal/api/redact), which
//     says whether it can quote a program or its arguments.
//  6. Add a request to admin/testdata/forwarding.txt. The integration tier fails until you do.
//  7. Add a method to package client if applications need it. Mention the operation in the changelog,
//     and regenerate the derived files.
