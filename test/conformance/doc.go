// Package conformance is an implementation detail that checks that the Go API behaves the same from a
// child's own node, another server, an agent and an external client.
package conformance
