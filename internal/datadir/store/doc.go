// Package store is an implementation detail that persists a server's Raft log, term, vote and
// snapshots in one directory. It is an implementation detail of package node.
//
// Every I/O error is fatal: a server that continued could forget a vote or flap between leader and
// follower. The first error goes to Options.Fatal, and all later operations return it. Open verifies
// the log and the newest snapshot, and refuses damaged data with instructions for the operator.
//
//	s, err := store.Open(store.Options{Dir: dir, Logger: log, Fatal: exit})
//	r, err := raft.NewRaft(conf, fsm, s.Log(), s.Stable(), s.Snapshots(), transport)
//	…
//	err = s.Close() // after Raft's shutdown
package store
