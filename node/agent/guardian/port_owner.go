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

	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
)

// foreignTTL is how long a socket is assumed not to be the command's. It may be passed one later.
const foreignTTL = time.Second

// identifySockets updates p.owned if all contains a socket whose owner is unknown. The node runs one
// such scan of /proc at a time.
func (r *Runner) identifySockets(ctx context.Context, c *task, all []sockdiag.Listener, p *portCache) error {
	if !slices.ContainsFunc(all, func(l sockdiag.Listener) bool {
		owned, seen := p.owned[l.Inode]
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
	var visible map[sockdiag.Inode]int
	if len(hidden) > 0 && len(holders) < len(all) {
		visible, _ = findHolders(proc.PIDs(), all)
	}
	p.owned, p.scanned = map[sockdiag.Inode]bool{}, time.Now()
	for _, l := range all {
		p.owned[l.Inode] = holders[l.Inode] != 0 || hidden[l.UID] && visible[l.Inode] == 0
	}
	return nil
}

// findHolders maps sockets to the first of the processes that has them open. hidden is the set of
// user IDs of the processes that could not be inspected.
func findHolders(processes []int, sockets []sockdiag.Listener) (holders map[sockdiag.Inode]int, hidden map[uint32]bool) {
	holders, hidden = map[sockdiag.Inode]int{}, map[uint32]bool{}
	wanted := map[string]sockdiag.Inode{}
	for _, l := range sockets {
		wanted[fmt.Sprintf("socket:[%d]", l.Inode)] = l.Inode
	}
	for _, pid := range processes {
		fds, err := proc.NumericEntries(proc.Path(pid, "fd"))
		for _, fd := range fds {
			var link string
			if link, err = os.Readlink(proc.Path(pid, "fd/"+strconv.Itoa(fd))); errors.Is(err, os.ErrPermission) {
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
			if s, found := proc.ReadStat(pid); found && !s.Exiting() { // a zombie's descriptors are denied too
				if uid, found := proc.StatusValue(pid, "Uid"); found {
					hidden[uint32(uid)] = true
				}
			}
		}
	}
	return holders, hidden
}

// priorListeners returns the sockets that already listen on the port of a readiness probe. They prove
// nothing about the command. A later listener counts even if it is foreign, like a container's proxy.
func priorListeners(spec sup.Ready) []sockdiag.Listener {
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
	all, _ := sockdiag.Listeners(n)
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
	all, _ := sockdiag.Listeners(port)
	serving := sockdiag.Acceptors(addr, all)
	prior := slices.DeleteFunc(slices.Clone(w.prior), func(l sockdiag.Listener) bool { return !slices.Contains(serving, l.Inode) })
	if len(serving) == 0 || len(prior) < len(serving) {
		return nil
	}
	return c.withPort(ctx, port, func(p *portCache) error {
		if err := r.identifySockets(ctx, c, all, p); err != nil || p.owned[prior[0].Inode] {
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

func (r *Runner) describeHolder(l sockdiag.Listener) string {
	holders, _ := findHolders(proc.PIDs(), []sockdiag.Listener{l})
	pid := holders[l.Inode]
	if pid == 0 {
		return "another process"
	}
	name, _ := os.ReadFile(proc.Path(pid, "comm"))
	text := fmt.Sprintf("process %d (%s)", pid, strings.TrimSpace(string(name)))
	if c := r.owner(pid); c != nil {
		text += " of " + c.spawn.Key.String()
	}
	return text
}
