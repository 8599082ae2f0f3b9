// Package voters is an implementation detail that holds the pure rules for Raft membership changes:
// when a server may be promoted or removed (docs/internals/protocol.md, B3, B4, B6). It is an
// implementation detail of package node.
//
// In any order of joins, removals, restarts and disk losses, no acknowledged write is lost, and a
// leader is elected as long as a majority of the servers keep their data.
package voters
