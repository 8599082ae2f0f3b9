// Package bundles is an implementation detail that simulates the replication and collection of bundles
// (docs/internals/protocol.md, Bundles). It runs the real state machine and membership rules over a
// linearizable log and modeled disks.
package bundles
