// Package replica runs Raft and the replicated state machine of one server.
//
// # Facts
//
// The code relies on these properties of hashicorp/raft and of disks:
//
//  1. raft v1.8.0 is used with raft-boltdb/v2 v2.4.2.
//  2. Followers learn of commits late, so agents take orders from the leader's stream.
//  3. Raft's applied index runs ahead of the state machine, so fsm.FSM tracks its own.
//  4. Apply's timeout covers only enqueueing. Lost leadership means an unknown outcome.
//  5. NotifyCh must be buffered and always drained.
//  6. Raft's transport has no authentication. It runs over the node port's handshake and TLS, with
//     addresses that identify servers, so network addresses can change.
//  7. Disk contents are unknown after a failed write, so the first store error stops the server. A
//     sole voter on a full disk instead reopens its store and repeats the write (L11). Readiness fails
//     below 64 MiB of free space.
//  8. Raft saves its first term before its first entry. A bootstrap interrupted between the two starts
//     over.
//  9. raft.db does not checksum its data, so each entry has its own checksum.
//  10. Snapshot only captures references, because records are immutable.
//  11. All initial voters must bootstrap the same configuration (B1). GetConfiguration().Index() is
//     always 0 in v1.8.0.
//  12. A server rejects candidates that its own log does not list as voters. An interrupted membership
//     change combined with a lost disk can leave a majority leaderless until that disk returns. B3 and
//     B6 ensure that neither fault alone can.
//  13. Earlier versions could leave a gap between a twice-installed snapshot and the log. The server
//     discards such a log at startup and records its last entry. It votes only for logs that reach
//     that entry, including its own.
//  14. An idle leader contacts each follower about ten times per timeout. To save CPU time, heartbeats
//     are held and sent to all followers together, three times per timeout. They are sent more often
//     if less than 200 ms of the timeout would remain for delays, or while the log is growing. An
//     unchanged commit index is repeated only once a second. A large cluster (F4) holds no heartbeats.
//
// # Known faults of hashicorp/raft
//
// supnode uses v1.8.0 unmodified, and guards against these faults in the transport and the store that
// it gives the library. Issues are those of its tracker on GitHub.
//
//   - Issue 695. Safety. The heartbeat handler changes the term and the state beside the main
//     goroutine. A term can get two leaders, and a voter's term can fall. Protection: The handler is
//     never called. A heartbeat is answered at once, so that stalled disks cause no election, and then
//     queued for the main goroutine. Neither commits nor leases depend on the answer.
//   - Issue 661. Safety. A vote takes two writes. A crash between them gives the previous candidate
//     the new term's vote without a comparison of logs. Protection: Only the term is written, and a
//     restarted server does not vote in its saved term. The same transaction records a vote for no
//     server, for earlier releases.
//   - Issue 697. Safety and progress. A follower rejects a repeated request that starts at its
//     snapshot, installs snapshots that it does not need, and still reports the entries that an
//     install deleted. Protection: Requests are trimmed to the part after the snapshot. A snapshot is
//     installed only if the log lacks its last entry, and deleted indexes read as conflicts.
//   - Issue 248. Progress. A local snapshot that finishes after an install makes Raft forget the
//     newer one. Protection: An install cancels the local snapshot and waits for it.
//   - Issue 503. Progress. A leader with a hung disk keeps sending heartbeats, and ignores higher
//     terms in the answers. Protection: It transfers leadership (L6), and resigns and falls silent
//     when it hears of a higher term (L8).
//   - Issue 611, 612. Progress. Replication to one follower stops. Closing a pipeline can deadlock.
//     Protection: Pipelining is off, and shutdown waits at most 5 s for Raft.
//   - Issue 614. Progress. A server that cannot write its log is elected again and again. Protection:
//     The first store error stops the node.
//   - Issue 635. Progress. A server does not stand for election once its log removes it, even if it
//     alone has that entry. Protection: A leader never removes itself (B6).
//   - Issue 696. Progress. An interrupted leadership transfer makes a later leader refuse all
//     entries. Protection: The library's transfer is not used. The candidate sends TimeoutNow to
//     itself.
//   - Issue 498. A proposal never completes during a shutdown. Protection: Proposals fail once Raft
//     has stopped.
//   - Issue 717. A heartbeat during a shutdown panics on the closed store. Protection: As for 695.
//   - Not reported. Progress. A candidate that TimeoutNow started records the winner of its term
//     without following it. If the winner fails, the candidate refuses all other candidates forever.
//     Protection: A candidate forgets its leader before it answers a request for a vote or pre-vote.
//   - Not reported. Progress. The goroutine that votes reads a snapshot from the connection, without a
//     deadline. Protection: A snapshot is received into a temporary file first. A connection that
//     pauses within a request is closed after three timeouts of a Raft message.
//   - Not reported. Progress. A request for a vote is lost if its pooled connection has been closed.
//     Protection: It is repeated on the next connection.
//   - Not reported. Progress. Election timeouts are constant, so no election finishes if votes take
//     longer. Protection: They grow until a leader is known.
//   - Not reported. Safety. Replication outlives the leadership, and can read a request from a log that
//     the next leader is rewriting. Protection: No entries are sent for a term below the server's own.
//   - Not reported. Safety. A follower commits entries beyond those that a request has shown to match.
//     Protection: The commit index of a request is limited to its last entry.
//
// # Randomized test
//
// TestRandomFaults in node/internal/consensus/replica runs three to five replicas in a synctest
// bubble. Only the sockets and the log database are replaced. A schedule alternates calm periods with
// storms, which delay, drop and repeat messages, delay writes, cut links, crash servers, force
// elections, freeze the leader's log, take snapshots and change the membership. A crash loses an
// unsynced write to the log database; snapshot files are written without delay. In some schedules the
// servers have different election timeouts, as while a lease is lowered (D1). Two faults outlast the
// storms: disks become slow for good, with writes of up to four election timeouts, and a server hangs
// in the middle of a snapshot transfer.
//
// The test checks that a term has one leader, that logs match, that no committed entry is lost, that
// no term falls and that every restart succeeds. After each storm, the connected majority must commit
// a write within 30 s plus 30 writes to the slowest disk. The write must reach every running member,
// and no saved term may exceed the leader's. One server may stay down or hung.
//
// The default tier runs 4 schedules (12 under the race detector), the integration tier 40 and the
// release tier 800. Seeds do not replay exactly, because the library's timers are random, so a failure
// prints the events before it. In the release tier, TestRandomFaultsFindMutants disables the guards
// for 695 and 697, for the candidate, the deposed leader, timeouts and snapshot transfers, and
// searches until it finds each resulting violation.
package replica
