// Package election runs the leader while this server holds Raft leadership. It also transfers
// leadership, as when the leader's disk stalls or its port accepts no connections, and speeds up
// elections after the leader's process exits or its link drops large packets.
//
// # Closed ports
//
// Rule L10: A leader that most voters cannot connect to transfers its leadership. Raft would keep it,
// because Raft needs only the connections that the leader opens, but no node could get a lease from
// it.
//
//   - The leader and each voter dial each other every 3 s, and every TTL/10 while the renewals of most
//     voters are late (F3). While they are late, and after a failed dial, the followers dial each
//     other too. A dial fails after three attempts of TTL/20 + 2·RTT each, and never counts as proof
//     of death (P2).
//   - A dial makes no handshake, so a busy leader passes. Handshakes are added once most running
//     voters have had no lease for a TTL.
//   - A failed dial is the dialer's fault if it lacks descriptors, memory or ports, if it rejects its
//     own certificate, or if it reaches no server while another server reaches one of its targets.
//     Otherwise the dialer is a witness against the target. A voter that has left is no witness
//     against the leader, and its lease does not count.
//   - The leader must go if it has a witness and is not reached by a majority, itself included. It
//     acts at once if the renewals are late, and otherwise in the second failed test. If the leader or
//     a voter that renews in time can dial no server, a transfer would end that server's lease, so the
//     leader waits until most voters have no lease.
//   - The successor must have been reached by a majority, so two closed servers never alternate. While
//     any other node renews in time, it must also have reached a majority, so one witness alone causes
//     no transfer. Agents with held streams (A9) do not count here. Without a successor, the leader
//     remains.
//   - A leader that has no lease itself, and cannot connect to itself for lack of descriptors or a
//     valid certificate, transfers at once. If that fails and no other node renews in time, it has a
//     random voter start an election, over Raft's connection.
//   - The next leader may share a fault of handshakes. A server therefore pauses for a TTL after such
//     a transfer, and doubles that pause up to 32 TTL.
//   - From the second failed test on, the leader reports the server or link at fault.
//
// # Elections and transfers
//
// Fast election. A server that loses its stream dials the leader. If the connection is refused, it
// asks the other servers to check too. When a majority finds the process gone and none disagrees, the
// server with the longest log starts an election immediately, with ties broken by held streams (A9)
// and then by name. A server that has already timed out in that term counts towards the majority, but
// cannot start the election and loses ties. This is only a hint and does not depend on fast_failover:
// Raft allows an election at any time, and L3 counts from Establish. A false refusal costs at most one
// election per server in ten timeouts.
//
// A leader also counts as gone if its link drops large packets, as with a wrong MTU. Every 5 s, each
// follower exchanges 9 KiB with it, and reports it gone after four failures in a row. This leader
// still grants leases, so the candidate must first pass the tests of disks and connections of a
// transfer, and exchange as much with the servers that agree. They all refuse the leader's entries for
// four timeouts, so that no voter gets ahead of the candidate.
//
// Election timeouts. A candidate waits for votes at least three times as long as the median of its
// last five disk writes. All timeouts also double with every term without a leader from the second on,
// up to the timeout of a Raft message. A failed pre-vote starts no term, so a partition causes no
// backoff. The timeouts return to TTL/10 with the next leader.
//
// Split votes. If the pre-votes of two candidates cross, the one with the longer log, or else the
// lower ID, takes precedence. The other passes its granted pre-votes to Raft only two round trips
// after the rival's request arrived, so it votes for the rival instead of itself. The delay ends
// before its election timeout, in case the rival cannot win. The vote can still split if a disk write
// takes longer than a round trip.
//
// Leadership transfer. A candidate must answer within H + T_stall/2, have the leader's log and state,
// and pass the disk test of L6. A majority of the voters, including itself, must also complete a new
// handshake with it (L10) and answer it on a Raft connection; a voter whose dial fails for a cause on
// its own host does not object. A candidate that L10 has found at fault is chosen last. The leader
// pauses proposals and lets its pending writes finish. It replicates no later entry, which could put a
// voter ahead of the candidate, and asks the candidate to start an election. It resumes in order after
// at most T_stall. Raft's own transfer is not used because it blocks proposals for as long as the
// candidate hangs.
package election
