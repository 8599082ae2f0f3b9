package replica

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/hashicorp/raft"
)

// errPeerClosed marks a request that failed on a closed connection. Every restart of a server causes
// some, because Raft keeps idle connections.
var errPeerClosed = errors.New("the peer closed the connection")

// peerClosedTransport reports a closed connection as errPeerClosed. Raft's transport reports it as a
// bare EOF or as a "msgpack decode error", which reads like corrupt data.
//
// InstallSnapshot is left alone, because its errors may come from reading the local snapshot.
type peerClosedTransport struct{ transport }

// AppendEntries implements raft.Transport.
func (t peerClosedTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	return markPeerClosed(t.transport.AppendEntries(id, addr, req, resp))
}

// RequestPreVote implements raft.WithPreVote.
func (t peerClosedTransport) RequestPreVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryClosed(func() error { return t.transport.RequestPreVote(id, addr, req, resp) })
}

// RequestVote implements raft.Transport.
func (t peerClosedTransport) RequestVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return retryClosed(func() error { return t.transport.RequestVote(id, addr, req, resp) })
}

// retryClosed repeats a request until it has used up the closed connections in the pool, which a restart
// of the peer or a change of route leaves there. Raft asks for each vote only once.
func retryClosed(send func() error) (err error) {
	for range maxPool + 1 {
		err = markPeerClosed(send())
		if !errors.Is(err, errPeerClosed) && !errors.Is(causeOf(err), net.ErrClosed) {
			break
		}
	}
	return err
}

// causeOf looks into msgpack's errors, which have no Unwrap.
func causeOf(err error) error {
	if codec, ok := err.(interface{ Cause() error }); ok {
		return codec.Cause()
	}
	return err
}

// markPeerClosed returns err unchanged unless a closed connection caused it.
func markPeerClosed(err error) error {
	cause := causeOf(err)
	for _, closed := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(cause, closed) {
			return fmt.Errorf("%w: %w", errPeerClosed, cause)
		}
	}
	return err
}
