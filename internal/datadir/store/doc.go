// Package store is an implementation detail that persists a server's Raft log, term, vote and
// snapshots in one directory.
//
// Every I/O error is fatal: a server that continued could forget a vote or flap between leader and
// follower. The first error goes to Options.Fatal, and all later operations return it. Only
// Options.FullDisk can make a write wait for room instead. Open verifies the log and the newest
// snapshot, and refuses damaged data with instructions for the operator.
//
//	s, err := store.Open(store.Options{Dir: dir, Logger: log, Fatal: exit})
//	r, err := raft.NewRaft(conf, fsm, s.Log(), s.Stable(), s.Snapshots(), transport)
//	…
//	err = s.Close() // after Raft's shutdown
//
// # Disk usage
//
// Log entries and snapshots, including their metadata, are checksummed. A server verifies them at
// startup, when it reads them and before it stores them, so damage does not spread to other servers.
// Servers also compare a hash of their state every five minutes. A server whose new snapshot would not
// load discards it, logs the violated invariant, stays ready, and sets supnode_raft_snapshot_invalid
// to 1. A supervisor that loops is stopped with the reason step_limit_exceeded, and the others keep
// running.
//
// A starting server decodes its snapshot on several cores. While it loads a snapshot of 16 MiB or
// more, it suspends garbage collection in its process, up to GOMEMLIMIT or half of the available
// memory.
//
// A server takes a snapshot after about 32 MiB of log entries, or the size of the last snapshot if
// that is larger, and keeps two. Up to half as much stays in the log for lagging followers. A busy
// server writes the snapshot more slowly, so as much again can be added meanwhile. raft.db reuses
// freed space but does not shrink, so it grows in steps until it has held the longest log; replace the
// server to reclaim the space. A snapshot from the leader needs twice its size while it is installed.
// Unfinished snapshots are deleted at startup.
//
// A server cannot commit while its log cannot grow, so a node keeps a reserve on every disk that it
// writes to: 1 GiB, or a tenth of a disk smaller than 10 GiB. Uploads and image pulls that would take
// from it fail. Logs of commands may take half of it, and further output is dropped. Files that
// commands and containers write themselves are not limited.
//
// # Slow disks
//
// Servers elect a leader as long as a write to the Raft log, which is two syncs, takes no more than a
// few seconds. The election may outlast the leases, though, and children then stop on healthy nodes.
// "supnode status" names a server whose writes take more than a twentieth of lease_ttl, with the note
// "its disk is slow", the duration of a write and a longer lease that suits it.
//
// If writes take more than a tenth of lease_ttl on the candidate or on most servers, the leader does
// not hand over, even on request or when its own disk stalls. Raise lease_ttl first, or stop the
// leader to force an election. For the same reason, lease_ttl cannot be lowered below ten writes to
// the slowest server's disk.
package store
