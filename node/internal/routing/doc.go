// Package routing finds the leader, retries requests across leader changes, and explains why no
// leader can be reached.
//
// # Large clusters
//
// Rule A9: An agent of a large cluster keeps one sync stream to every server. A follower holds its
// stream, and opens it when it becomes the leader, so a failover needs no handshake. The rule applies
// while grants carry a stagger S (L7).
//
//   - The greeting asks to be held. After the first reply, neither side sends anything but TCP
//     keepalives. After Establish, the leader checks each greeting again and sends a second reply,
//     spread over 250 µs per stream.
//   - The second reply grants nothing, so A1, L1 and L3 are unaffected. It carries the term, and never
//     replaces an open stream of a later term. A closed held stream proves no death (P2).
//   - A revocation closes held streams. Like any established connection, a held stream outlasts the
//     expiry of a certificate.
//   - A missing stream is redialed after 4·S to 9·S, or within S while the agent needs a leader, with
//     one handshake per server at a time. If the leader's stream has closed and another is held, the
//     agent first waits about S for that one to open. The pause begins again while renewals are late
//     (F3). It doubles after each timeout, up to eight times, because a frozen server would later have
//     to answer every attempt. It is four times as long for a former leader that has not closed its
//     stream.
//   - The search of L7 and A8 begins when 2H + TTL/3 of the lease is used, but at most two thirds. If
//     a server refuses to hold a stream, the agent follows L7 alone, and asks again after 20 pauses. A
//     server refuses once it has used seven eighths of its connections.
//   - Such agents mark their TLS handshakes by ALPN. A server admits marked handshakes one at a time,
//     and runs its other work, such as the handshakes of voters, in between.
//   - A planned transfer waits up to 16·S, and at most half of its own timeout, for a successor that
//     holds the streams of nine in ten agents. It then chooses such a server, or else the one with the
//     most streams.
//
// Rule L7: Each node measures the RTT to the servers and computes the margin TTL − H − E − 12·RTT −
// 100 ms. A failover takes three round trips each for the unanswered renewal, an election with a split
// vote, the new leader's first entries and the new renewal. Handshakes overlap with the election:
// servers keep idle Raft connections to each other, and a leaderless server holds an agent's handshake
// until the result is known. With a margin below H, the node reports less than TTL/2 left, which
// disables batching (L1). A timely renewal then reports exactly TTL/2 − 1 ns, and a late one (F3)
// reports less. With a negative margin it recommends a longer lease. With 100 live sessions or more,
// grants to agents carry a stagger S of 50 ms per 100 sessions, at most TTL/6. S changes no lease
// deadline, and a wait that delays a renewal never takes more than half of the remaining lease for its
// sake. It lengthens the pauses between dials, request retries and pings, and changes these timers.
// Those of an agent's search apply only where held streams (A9) are refused or have failed.
//
//   - The leader probes agents only 4·S into its term. Orders and reports are repeated after H + 8·S.
//   - An agent whose stream closes waits for up to 1.5·S, or until a grant is overdue; the older its
//     lease, the shorter the wait. It then asks a follower for the leader. If that has changed, the
//     agent dials it once and starts no other attempt for 8·S, unless the dial fails, because each
//     attempt costs the leader a TLS handshake. It tries a relay (A8) to a new leader 1.5·S later than
//     usual, or S/4 later if the direct dial has failed. It repeats a failed dial after up to S, but
//     sooner if the server still named the old leader, and at once if it held the dial for an
//     election.
//   - An agent waits 4·S longer before it abandons a silent stream. Until a grant is TTL/4 overdue, it
//     asks a follower for the leader every S/2, and dials only a new one. Renewals are spread at
//     random over H, so these queries are delayed by at most max(S − H, 0).
//   - An agent's Hello carries a 64-bit digest of its incarnations instead of the list. Unless the
//     leader confirms that the digest matches the node's slots and all are running, the list follows
//     in a second Hello 4·S to 20·S later, when the other agents have renewed. Orders for slots that
//     are not running do not wait for it.
package routing
