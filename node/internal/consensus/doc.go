// Package consensus groups the packages that run Raft on a server: the replica, elections, membership
// changes, bootstrap, recovery and the agreed wall time.
package consensus
