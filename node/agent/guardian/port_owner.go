//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// foreignTTL is how long a socket is assumed not to be the command's. It may be passed one later.
const foreignTTL = time.Second

// identifySockets updates p.owned if all contains a socket whose owner is unknown. The node runs one
// such scan of /proc at a time.
func (r *Runner) identifySockets(ctx context.Context, c *task, all []listenSocket, p *portCache) error {
	if !slices.ContainsFunc(all, func(l listenSocket) bool {
		owned, seen := p.owned[l.inode]
		return !seen || !owned && time.Since(p.scanned) > foreignTTL
	}) {
		return nil
	}
	select {
	case r.scanLock <- struct{}{}:
		defer func() { <-r.scanLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	holders, hidden := findHolders(r.processes(c), all)
	// Without CAP_SYS_PTRACE, a process with file capabilities or another user ID hides its
	// descriptors. It is credited with the sockets of its user that no visible process holds.
	var visible map[inode]int
	if len(hidden) > 0 && len(holders) < len(all) {
		visible, _ = findHolders(pids(), all)
	}
	p.owned, p.scanned = map[inode]bool{}, time.Now()
	for _, l := range all {
		p.owned[l.inode] = holders[l.inode] != 0 || hidden[l.uid] && visible[l.inode] == 0
	}
	return nil
}

// findHolders maps sockets to the first of the processes that has them open. hidden is the set of
// user IDs of the processes that could not be inspected.
func findHolders(processes []int, sockets []listenSocket) (holders map[inode]int, hidden map[uint32]bool) {
	holders, hidden = map[inode]int{}, map[uint32]bool{}
	wanted := map[string]inode{}
	for _, l := range sockets {
		wanted[fmt.Sprintf("socket:[%d]", l.inode)] = l.inode
	}
	for _, pid := range processes {
		fds, err := numericEntries(procPath(pid, "fd"))
		for _, fd := range fds {
			var link string
			if link, err = os.Readlink(procPath(pid, "fd/"+strconv.Itoa(fd))); errors.Is(err, os.ErrPermission) {
				break
			}
			if socket, found := wanted[link]; found {
				holders[socket] = pid
				delete(wanted, link)
			}
			if len(wanted) == 0 {
				return holders, hidden
			}
		}
		if errors.Is(err, os.ErrPermission) {
			if s, found := readStat(pid); found && !s.ending() { // a zombie's descriptors are denied too
				if uid, found := lastStatusValue(pid, "Uid"); found {
					hidden[uint32(uid)] = true
				}
			}
		}
	}
	return holders, hidden
}

// priorListeners returns the sockets that already listen on the port of a readiness probe. They prove
// nothing about the command. A later listener counts even if it is foreign, like a container's proxy.
func priorListeners(spec sup.Ready) []listenSocket {
	port := ""
	if spec.TCP != "" {
		_, port, _ = net.SplitHostPort(spec.TCP)
	} else if u, err := url.Parse(spec.HTTP); err == nil {
		port = cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return nil
	}
	all, _ := listeners(n)
	return all
}

// readinessDialer returns a dialer that rejects connections to prior listeners.
func (r *Runner) readinessDialer(c *task) dialing {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil || len(c.readiness.prior) == 0 {
			return conn, err
		}
		if err := r.checkPortConflict(ctx, c, conn.RemoteAddr().(*net.TCPAddr).AddrPort()); err != nil {
			conn.Close()
			return nil, fmt.Errorf("%s is taken: %w", addr, err)
		}
		return conn, nil
	}
}

// checkPortConflict returns an error if only prior listeners of other processes serve an address.
func (r *Runner) checkPortConflict(ctx context.Context, c *task, at netip.AddrPort) error {
	w, addr, port := c.readiness, at.Addr().Unmap().WithZone(""), int(at.Port())
	if !addr.IsLoopback() && !slices.Contains(interfaceIPs(net.InterfaceAddrs), addr) {
		return nil
	}
	all, _ := listeners(port)
	serving := acceptors(addr, all)
	prior := slices.DeleteFunc(slices.Clone(w.prior), func(l listenSocket) bool { return !slices.Contains(serving, l.inode) })
	if len(serving) == 0 || len(prior) < len(serving) {
		return nil
	}
	return c.withPort(ctx, port, func(p *portCache) error {
		if err := r.identifySockets(ctx, c, all, p); err != nil || p.owned[prior[0].inode] {
			return err
		}
		if w.conflict == nil {
			w.conflict = fmt.Errorf("%s was listening before this command started", r.describeHolder(prior[0]))
		}
		return w.conflict
	})
}

func interfaceIPs(list func() ([]net.Addr, error)) (ips []netip.Addr) {
	addrs, _ := list()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr())
		}
	}
	return ips
}

func (r *Runner) describeHolder(l listenSocket) string {
	holders, _ := findHolders(pids(), []listenSocket{l})
	pid := holders[l.inode]
	if pid == 0 {
		return "another process"
	}
	name, _ := os.ReadFile(procPath(pid, "comm"))
	text := fmt.Sprintf("process %d (%s)", pid, strings.TrimSpace(string(name)))
	if c := r.owner(pid); c != nil {
		text += " of " + c.spawn.Key.String()
	}
	return text
}
