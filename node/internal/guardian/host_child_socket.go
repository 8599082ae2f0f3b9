//go:build linux

package guardian

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// maxSocketConns limits concurrent connections to one child socket.
const maxSocketConns = 16

// childSocket is a listener that accepts only the processes of one incarnation.
type childSocket struct {
	*net.UnixListener
	owns   func(pid int) bool
	warned bool
	slots  chan struct{} // semaphore for connections
	closed chan struct{} // closed by Close
	once   sync.Once
	log    hclog.Logger
}

func newChildSocket(owns func(int) bool, log hclog.Logger) *childSocket {
	return &childSocket{owns: owns, slots: make(chan struct{}, maxSocketConns), closed: make(chan struct{}), log: log}
}

// openChildSocket creates a child socket in dir and adds its path to the command's environment.
func openChildSocket(dir string, request *wire.Spawn, owns func(int) bool, log hclog.Logger) (*childSocket, error) {
	s := newChildSocket(owns, log)
	path := filepath.Join(dir, socketName(request))
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		s.UnixListener, err = net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
	}
	if err != nil {
		return nil, fmt.Errorf("create child socket: %w", err)
	}
	mode := os.FileMode(0o600)
	if request.User == nil && os.Geteuid() == 0 {
		mode = 0o666 // the command may switch to any user; Accept checks every client
	}
	if err = os.Chmod(path, mode); err == nil && request.User != nil {
		err = os.Chown(path, int(request.User.UID), int(request.User.GID))
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("create child socket: %w", err)
	}
	request.Env = slices.Insert(request.Env, 0, envChildSocket+"="+path)
	return s, nil
}

// Close closes the socket. s may be nil.
func (s *childSocket) Close() error {
	if s == nil {
		return nil
	}
	s.once.Do(func() { close(s.closed) })
	return s.UnixListener.Close()
}

// Accept returns the next connection from one of the command's processes.
func (s *childSocket) Accept() (net.Conn, error) {
	for {
		select {
		case s.slots <- struct{}{}:
		case <-s.closed:
			return nil, net.ErrClosed
		}
		conn, err := s.AcceptUnix()
		if err != nil {
			<-s.slots
			return nil, err
		}
		c := &socketConn{UnixConn: conn, release: sync.OnceFunc(func() { <-s.slots })}
		pid, err := peerPID(conn)
		if err == nil && s.owns(pid) {
			return c, nil
		}
		if !s.warned {
			s.warned = true
			s.log.Warn("rejected child socket connection from an unrelated process", "pid", pid)
		}
		c.Close()
	}
}

// socketConn is a connection that counts toward maxSocketConns.
type socketConn struct {
	*net.UnixConn
	release func()
}

func (c *socketConn) Close() error {
	defer c.release()
	return c.UnixConn.Close()
}

// peerPID returns the PID of a connection's client.
func peerPID(conn *net.UnixConn) (pid int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var who *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) { who, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err = errors.Join(err, controlErr); err != nil {
		return 0, err
	}
	return int(who.Pid), nil
}

// socketName returns a short unique name. Children placed together share an incarnation number, so the
// name includes a hash of the child's path.
func socketName(s *wire.Spawn) string {
	sum := sha256.Sum256([]byte(s.Key.String()))
	return fmt.Sprintf("%d-%x", s.Inc.Token(), sum[:6])
}
