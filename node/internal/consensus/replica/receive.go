package replica

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// Raft reads a snapshot from the connection on its main goroutine, without a deadline. A sender that
// hangs would keep the server from voting. Snapshots are therefore received into a file first.

// stalledTransferTimeouts is how long a peer may pause within a request, in units of the I/O timeout.
const stalledTransferTimeouts = 3

// receive reads a snapshot to its end, and then installs it in turn with the other requests.
func (t *followerTransport) receive(req *raft.InstallSnapshotRequest, content io.Reader) (resp any, err error) {
	file, err := spool(filepath.Join(t.r.dir, "snapshots"), content, req.Size)
	if err != nil {
		t.r.log.Warn("cannot receive a snapshot", "leader", string(req.ID), "error", err)
		_, _ = io.Copy(io.Discard, content) // the rest would be read as the next request
		return &raft.InstallSnapshotResponse{}, err
	}
	defer file.Close()
	done := make(chan struct{})
	install := func() {
		defer close(done)
		resp, err = t.install(req, io.NewSectionReader(file, 0, req.Size))
	}
	select {
	case t.received <- install:
		<-done
		return resp, err
	case <-t.closed:
		return &raft.InstallSnapshotResponse{}, raft.ErrRaftShutdown
	}
}

// spool copies size bytes to a file in dir that has no name, so that no crash leaves them behind.
func spool(dir string, content io.Reader, size int64) (*os.File, error) {
	file, err := os.CreateTemp(dir, "received-*.tmp") // the store deletes such names at startup
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if n, err := io.CopyN(file, content, size); err != nil {
		return nil, errors.Join(fmt.Errorf("after %d of %d bytes: %w", n, size, err), file.Close())
	}
	return file, nil
}

// deadlineLayer closes an accepted connection whose peer stops in the middle of a request. That frees the
// part of a snapshot that has arrived.
type deadlineLayer struct {
	raft.StreamLayer
	timeout time.Duration
}

func (l deadlineLayer) Accept() (net.Conn, error) {
	c, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &deadlineConn{Conn: c, timeout: l.timeout}, nil
}

// deadlineConn relies on requests and responses taking turns.
type deadlineConn struct {
	net.Conn
	timeout   time.Duration
	inRequest bool
}

func (c *deadlineConn) Read(b []byte) (int, error) {
	if c.inRequest { // these calls fail only on a closed connection, as Read then does
		_ = c.SetReadDeadline(time.Now().Add(c.timeout))
		defer func() { _ = c.SetReadDeadline(time.Time{}) }()
	}
	c.inRequest = true
	n, err := c.Conn.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.Close()
	}
	return n, err
}

func (c *deadlineConn) Write(b []byte) (int, error) {
	c.inRequest = false
	return c.Conn.Write(b)
}
