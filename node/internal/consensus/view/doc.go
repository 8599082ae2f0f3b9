// Package view holds what a node knows of its cluster without asking the leader.
//
// A server's replica is old after a restart, a wipe, a stalled disk or a partition, and an agent has
// none. Therefore only an established leader acts on the replica, and every other node acts on the
// [View]. A [Holder] merges the view from the saved file, the local replica and the answers of servers.
// The higher stamp wins, section by section, so a node never returns to older state.
//
//   - The cluster's version and ancestors, the servers' addresses, revoked certificates, whether
//     tokens are stored. Held by: Every node. Saved by: Every node.
//   - Published ports, routes and their replicas. Held by: Every node. Saved by: Servers.
//   - The hashes of the tokens; the stored secrets of the webhook and of routes. Held by: Servers.
//     Saved by: Servers.
//
// Servers compute the view from their replica; fsm.ServicesCache limits that work to the apps that have
// changed. Every node also long-polls the leader from which it gets its lease, or the servers in turn
// if it has none. Each section has a stamp and a digest. The higher stamp wins, and content is sent
// only if the digests differ. Changed content is saved in the background to the file view, which the
// node loads before it listens.
//
//   - A missing section is unknown, not empty. The version, the servers and the token mode first
//     become known through a leader, because a replica passes through old values while it replays the
//     log. Requests with a token wait until then.
//   - A node opens its published ports after the first answer from a server, or after one lease.
//   - A replica that is behind the view, or has not replayed its log, still answers stale reads.
//     Instead of "not found" or a list of workloads, it asks the other servers, and fails with
//     no_leader if none can answer.
//   - Stamps are compared within one cluster ID, so a recovery discards the view. Otherwise a view
//     goes back only if a leader commits an entry below its stamps, which proves that the servers'
//     files were replaced with older copies.
//
// A saved stamp never falls, and a node with a lease has the leader's routes within two leases, even
// if its disk stalls. test/architecture lists the code that may read the replica.
package view
