// Package bundles simulates the replication and collection of bundles (docs/protocol.md, Bundles).
// It runs the real state machine and membership rules over a linearizable log and modeled disks.
package bundles
