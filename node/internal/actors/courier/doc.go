// Package courier is an implementation detail that delivers actor messages between nodes. It
// implements actor.Router on top of a Directory and the node's RPC port. Applications use package
// actor instead.
//
//	c := courier.New(courier.Config{Node: "n1", Port: port, Directory: directory})
//	runner := behaviors.Start(behaviors.Config{…, Router: c}, sink)
//	c.Use(runner.System())
//	port.OnMessages(c.Serve)
//	defer c.Close()
//
// # Guarantees
//
//   - A call is resent only if it never left this node or the peer reports that no handler saw it.
//     If the stream breaks after it was sent, its outcome is unknown (S41). A call whose caller gives up
//     before it has left this node is never sent.
//   - A call waits, until its deadline, for the child to run on any node (S40).
//   - Messages from one goroutine to one incarnation stay in order (S42). There is one stream per
//     peer, and the receiver finishes an old stream before it reads a new one.
//   - No reply leaves a node after its lease has expired (A2).
//   - A graceful stop waits for the casts in transit (reservation.go).
//   - All queues are bounded. Senders track a flow-control window per child, so a full remote
//     mailbox yields ErrBusy. Casts lost in transit are counted.
//
// # Design
//
// Senders append frames (frame.go) to a peerConn, whose goroutine writes them in batches. Child and
// type names are sent once per stream and then referred to by number. On the other node a receiver
// decodes frames in place, and runs the handler of an isolated call on its own goroutine
// (inline.go).
package courier
