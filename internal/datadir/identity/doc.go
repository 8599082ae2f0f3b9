// Package identity is an implementation detail that manages a node's data directory and persistent
// identity. It is an implementation detail of package node.
//
// DATA_DIR/state.db holds the node's UUID, name, cluster and highest known generation, and stays locked
// while the node runs. The lock keeps a second process out of the directory; the recorded file system,
// disk, inode and machine ID detect copies. A node cannot start under another name, in another cluster
// or without the Raft log it once had. At startup, call Open, then take the guardian's lock, then bind
// the node port.
//
//	id, err := identity.Open(ctx, identity.Options{Dir: dir, Name: "n1"})
//	s, err := store.Open(store.Options{Dir: id.RaftDir(), …})
//	err = id.RaftCreated()
//	err = id.SetCluster(uuid)  // once the cluster is known, and at every start: another one is refused
//	err = id.SetGen(g)
//	…
//	err = id.Close() // last of all
package identity
