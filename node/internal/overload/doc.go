// Package overload measures whether a node gets the time that it needs to renew its lease. It explains the
// lapses of the lease, and warns a program whose own goroutines keep its node waiting.
//
// # The tolerated load of an embedded node
//
// An embedded node shares Go's scheduler with your program. Each goroutine that computes, for example
// to hash a password, delays every message of the node by up to 20 ms. If too many do so at once, the
// node loses its lease and its actors restart. Goroutines that wait cost nothing.
//
// The list gives the most computing goroutines for each processor that a node tolerates, even while
// the leader fails:
//
//   - 3 s (default). On a server: 4. On an agent of idle servers: 8. The actors of a lost host move
//     after: 3.8 s.
//   - 10 s. On a server: 16. On an agent of idle servers: 32. The actors of a lost host move after:
//     12.8 s.
//
// A node warns that "the program's goroutines or a busy host delay this node" when
// supnode_scheduling_delay_seconds repeatedly reaches a fortieth of the lease (a twentieth on an
// agent).
package overload
