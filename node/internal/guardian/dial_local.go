//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
)

// loopbackIndex is the index of the interface lo in every network namespace.
const loopbackIndex = 1

// KeepLocal binds the sockets with which a command listens on all addresses of the host to the loopback interface, so
// that only the host's own programs can connect. That lasts until the command closes them. A socket with an explicit
// address or interface stays as it is. Port 0 stands for PORT.
//
// Unlike a firewall rule, this needs no other program, and leaves nothing to clean up.
func (r *Runner) KeepLocal(ctx context.Context, k sup.Key, inc sup.Incarnation, port int) error {
	t, err := r.addConn(id{k, inc})
	if err != nil {
		return nil // it has exited, or is about to
	}
	defer r.removeConn(t)
	if port = t.program.port(port); port == 0 || t.program.ownNetwork() {
		return nil
	}
	all, err := sockdiag.Listeners(port)
	open := slices.DeleteFunc(slices.Clone(all), func(l sockdiag.Listener) bool {
		return !l.Addr.IsUnspecified() || l.Device != 0
	})
	if len(open) == 0 {
		return err
	}
	return t.ports.with(ctx, port, func(p *portCache) error {
		err := r.identifySockets(ctx, t, all, p)
		open = slices.DeleteFunc(open, func(l sockdiag.Listener) bool { return !p.owned[l.Inode] })
		if err != nil || len(open) == 0 {
			return err
		}
		holders, _ := findHolders(r.processes(t), open)
		for _, l := range open {
			if failure := bindToLoopback(holders[l.Inode], l.Inode); failure != nil {
				err = fmt.Errorf("%s listens on port %d of all addresses: %w; let it listen on 127.0.0.1", k, port, failure)
			}
		}
		return err
	})
}

var errHiddenSocket = errors.New("the node cannot access its socket")

// bindToLoopback changes a socket through a duplicate of a process's descriptor. pid is 0 if no holder is known.
func bindToLoopback(pid int, socket sockdiag.Inode) error {
	fds, _ := proc.NumericEntries(proc.Path(pid, "fd")) // a failure leaves no match
	i := slices.IndexFunc(fds, func(fd int) bool {
		link, _ := os.Readlink(proc.Path(pid, "fd/"+strconv.Itoa(fd)))
		return link == fmt.Sprintf("socket:[%d]", socket)
	})
	if i < 0 {
		return errHiddenSocket
	}
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	defer unix.Close(process)
	fd, err := unix.PidfdGetfd(process, fds[i], 0)
	if err != nil {
		return os.NewSyscallError("pidfd_getfd", err)
	}
	defer unix.Close(fd)
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || sockdiag.Inode(stat.Ino) != socket { // the number has been reused
		return errHiddenSocket
	}
	return os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, loopbackIndex))
}
