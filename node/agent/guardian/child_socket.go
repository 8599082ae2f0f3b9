//go:build linux

package guardian

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/agent"
	"golang.org/x/sys/unix"
)

// envChildSocket is the variable by which a command finds its own door: a Unix socket at which the node hears it alone.
const envChildSocket = "SUPNODE_CHILD_SOCKET"

// maxSocketConns bounds the connections of one door.
const maxSocketConns = 16

// A door is the listener of one incarnation: it takes connections of that one's processes only. It is open from before the command
// runs until nothing of it is left.
type childSocket struct {
	*net.UnixListener
	tag    tag
	places chan struct{} // one for each connection
	shut   chan struct{} // closed with the door
	once   sync.Once
	log    hclog.Logger
}

// openChildSocket opens the door of a command that is about to start, in a directory, and tells it where that is.
func openChildSocket(dir string, runs *spawn, log hclog.Logger) (*childSocket, error) {
	d := &childSocket{tag: tagOf(runs.Env), places: make(chan struct{}, maxSocketConns), shut: make(chan struct{}), log: log}
	path := filepath.Join(dir, d.tag.name())
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		d.UnixListener, err = net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
	}
	if err != nil {
		return nil, fmt.Errorf("open the command's own door: %w", err)
	}
	if err = os.Chmod(path, 0o600); err == nil && runs.User != nil {
		err = os.Chown(path, int(runs.User.UID), int(runs.User.GID))
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("open the command's own door: %w", err)
	}
	runs.Env = slices.Insert(runs.Env, 0, envChildSocket+"="+path)
	return d, nil
}

// Close closes the door; a nil one is none.
func (d *childSocket) Close() error {
	if d == nil {
		return nil
	}
	d.once.Do(func() { close(d.shut) })
	return d.UnixListener.Close()
}

// Accept gives the next connection of a process of the command.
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
		if err == nil && d.tag.has(pid, map[int]bool{}) {
			return c, nil
		}
		d.log.Warn("a process that is none of the command's was turned away from its door", "child", d.tag.supervisor+"/"+d.tag.child, "pid", pid)
		c.Close()
	}
}

// A caller is a connection that gives its place back.
type caller struct {
	*net.UnixConn
	leave func()
}

func (c *caller) Close() error {
	defer c.leave()
	return c.UnixConn.Close()
}

// peer is the process that made a connection.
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

// openChildSocket opens the door of a command, unless there is no place for one: it runs without it then.
func (r *Runner) openChildSocket(s agent.Spawn, runs *spawn) *childSocket {
	if r.config.Door == nil || r.record == nil {
		return nil
	}
	d, err := openChildSocket(r.record.socketDir(), runs, r.config.Logger)
	if err != nil {
		r.config.Logger.Warn("a command has no "+envChildSocket, "child", s.Key.String(), "error", err)
		return nil
	}
	r.work.Go(func() { r.config.Door(d, s.Key, s.Inc) })
	return d
}
