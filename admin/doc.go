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
