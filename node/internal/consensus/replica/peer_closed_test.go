package replica

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
)

// cannedStream is a raft.StreamLayer whose only connection discards requests and reads from reply.
type cannedStream struct {
	net.Conn
	reply io.Reader
}

func (s cannedStream) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return s, nil }
func (s cannedStream) Read(b []byte) (int, error)                               { return s.reply.Read(b) }
func (cannedStream) Write(b []byte) (int, error)                                { return len(b), nil }
func (cannedStream) Accept() (net.Conn, error)                                  { return nil, net.ErrClosed }
func (cannedStream) Addr() net.Addr                                             { return nil }
func (cannedStream) Close() error                                               { return nil }

func TestOnlyAClosedConnectionIsReportedAsOne(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reply  io.Reader
		closed bool
	}{
		"closed":  {iotest.ErrReader(io.EOF), true},
		"reset":   {iotest.ErrReader(&net.OpError{Op: "read", Err: syscall.ECONNRESET}), true},
		"timeout": {iotest.ErrReader(os.ErrDeadlineExceeded), false},
		"garbage": {strings.NewReader(strings.Repeat("\xc1", 1<<16)), false}, // msgpack never uses this byte
	} {
		trans := peerClosedTransport{raft.NewNetworkTransportWithLogger(cannedStream{reply: c.reply}, 1, 0, hclog.NewNullLogger())}
		for _, err := range []error{
			trans.AppendEntries("n2", "n2", new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse)),
			trans.RequestPreVote("n2", "n2", new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse)),
			trans.RequestVote("n2", "n2", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse)),
		} {
			if err == nil || errors.Is(err, errPeerClosed) != c.closed || c.closed && strings.Contains(err.Error(), "msgpack") {
				t.Errorf("%s: got %v", name, err)
			}
		}
		must(t, trans.Close())
	}
}

func TestLeaderWarnsAboutAClosedConnection(t *testing.T) {
	t.Parallel()
	network, out := newTestNetwork(), new(logRecorder)
	dir := diskImage{servers: leaderAndNonvoter, first: 1, last: 1, term: 1}.write(t)
	port, err := network.openPort("n2")
	must(t, err)
	defer port.Close()
	layer, err := rpc.ServeRaft(port, rpc.Peers[raft.ServerAddress]{Own: "n2", Known: func(raft.ServerAddress) bool { return true }})
	must(t, err)
	go func() { // ends with the port
		for conn, err := layer.Accept(); err == nil; conn, err = layer.Accept() {
			_, _ = conn.Read(make([]byte, 1))
			conn.Close()
		}
	}()
	network.startLogging(t, "n1", dir, nil, out.logger())
	for _, msg := range []string{"failed to heartbeat to", "cannot replicate the log"} {
		await.True(t, "the leader warns: "+msg, func() bool { return out.count("[WARN]", msg, errPeerClosed.Error()) > 0 })
	}
}

func TestVoteRequestOutlastsClosedConnections(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		failure         error
		failures, sends int
	}{{io.EOF, maxPool, maxPool + 1}, {net.ErrClosed, 1, 2}, {io.EOF, 99, maxPool + 1}, {os.ErrDeadlineExceeded, 1, 1}} {
		sends := 0
		err := retryClosed(func() error {
			if sends++; sends <= c.failures {
				return c.failure
			}
			return nil
		})
		if sends != c.sends || (err == nil) != (sends > c.failures) {
			t.Errorf("%d times %v: %d requests, %v", c.failures, c.failure, sends, err)
		}
	}
}
