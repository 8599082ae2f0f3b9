// Package clustersize defines when a cluster is large, for the lease protocol and Raft's transport alike.
package clustersize

// Large is the number of nodes from which an election is costly, because all of them reconnect. Agents then
// stagger their reconnections (L7), and the leader waits longer before it steps down (F4).
const Large = 100
