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
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// envChildSocket holds the path of a command's child socket.
const envChildSocket = "SUPNODE_CHILD_SOCKET"

// maxSocketConns limits concurrent connections to one child socket.
const maxSocketConns = 16

// childSocket is a listener that accepts only the processes of one incarnation.
type childSocket struct {
	*net.UnixListener
	owns   func(pid int) bool
	warned bool
	places chan struct{} // semaphore for connections
	shut   chan struct{} // closed by Close
	once   sync.Once
	log    hclog.Logger
}

func newChildSocket(owns func(int) bool, log hclog.Logger) *childSocket {
	return &childSocket{owns: owns, places: make(chan struct{}, maxSocketConns), shut: make(chan struct{}), log: log}
}

// openChildSocket creates a child socket in dir and adds its path to the command's environment.
func openChildSocket(dir string, runs *wire.Spawn, owns func(int) bool, log hclog.Logger) (*childSocket, error) {
	d := newChildSocket(owns, log)
	path := filepath.Join(dir, socketName(runs))
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		d.UnixListener, err = net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
	}
	if err != nil {
		return nil, fmt.Errorf("create child socket: %w", err)
	}
	mode := os.FileMode(0o600)
	if runs.User == nil && os.Geteuid() == 0 {
		mode = 0o666 // the command may switch to any user; Accept checks every client
	}
	if err = os.Chmod(path, mode); err == nil && runs.User != nil {
		err = os.Chown(path, int(runs.User.UID), int(runs.User.GID))
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("create child socket: %w", err)
	}
	runs.Env = slices.Insert(runs.Env, 0, envChildSocket+"="+path)
	return d, nil
}

// Close closes the socket. d may be nil.
func (d *childSocket) Close() error {
	if d == nil {
		return nil
	}
	d.once.Do(func() { close(d.shut) })
	return d.UnixListener.Close()
}

// Accept returns the next connection from one of the command's processes.
func (d *childSocket) Accept() (net.Conn, error) {
	for {
		select {
		case d.places <- struct{}{}:
		case <-d.shut:
			return nil, net.ErrClosed
		}
		conn, err := d.AcceptUnix()
		if err != nil {
			<-d.places
			return nil, err
		}
		c := &caller{UnixConn: conn, leave: sync.OnceFunc(func() { <-d.places })}
		pid, err := peer(conn)
		if err == nil && d.owns(pid) {
			return c, nil
		}
		if !d.warned {
			d.warned = true
			d.log.Warn("rejected child socket connection from an unrelated process", "pid", pid)
		}
		c.Close()
	}
}

// caller is a connection that counts toward maxSocketConns.
type caller struct {
	*net.UnixConn
	leave func()
}

func (c *caller) Close() error {
	defer c.leave()
	return c.UnixConn.Close()
}

// peer returns the PID of a connection's client.
func peer(conn *net.UnixConn) (pid int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var who *unix.Ucred
	failed := raw.Control(func(fd uintptr) { who, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	return int(who.Pid), nil
}

// openChildSocket returns nil if the command has to run without a child socket.
func (r *Runner) openChildSocket(c *task, runs *wire.Spawn) *childSocket {
	if r.config.Door == nil || r.record == nil {
		return nil
	}
	log := r.config.Logger.With("child", c.spawn.Key.String())
	dir, _ := r.record.MakeSocketDir() // openChildSocket reports a failure
	d, err := openChildSocket(dir, runs, func(pid int) bool { return r.owns(c, pid) }, log)
	if err != nil {
		log.Warn("starting command without "+envChildSocket, "error", err)
		return nil
	}
	return d
}

func (r *Runner) serveChildSocket(c *task) {
	if socket := c.childSocket; socket != nil {
		r.work.Go(func() { r.config.Door(socket, c.spawn.Key, c.spawn.Inc) })
	}
}

// socketName returns a short unique name. Children placed together share an incarnation number.
func socketName(s *wire.Spawn) string {
	sum := sha256.Sum256([]byte(s.Key.String()))
	return fmt.Sprintf("%d-%x", s.Inc.Token(), sum[:6])
}
