//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
)

// These functions find out whether a listening socket belongs to a command. A prior listener is a socket
// that had the port of the readiness probe before the command started, and so must not make it ready.

// foreignTTL is how long a socket is assumed not to be the command's. Another process may pass the socket
// to the command later.
const foreignTTL = time.Second

// identifySockets updates p.owned if all contains a socket whose owner is unknown. The node runs one
// such scan of /proc at a time.
func (r *Runner) identifySockets(ctx context.Context, t *task, all []sockdiag.Listener, p *portCache) error {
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
	holders, hidden := findHolders(r.processes(t), all)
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

// readinessDialer returns a dialer that rejects connections to prior listeners.
func (r *Runner) readinessDialer(t *task) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil || len(t.readiness.prior) == 0 {
			return conn, err
		}
		if err := r.checkPortConflict(ctx, t, conn.RemoteAddr().(*net.TCPAddr).AddrPort()); err != nil {
			conn.Close()
			return nil, fmt.Errorf("%s is taken: %w", addr, err)
		}
		return conn, nil
	}
}

// checkPortConflict returns an error if only prior listeners of other processes serve an address.
func (r *Runner) checkPortConflict(ctx context.Context, t *task, at netip.AddrPort) error {
	check, addr, port := t.readiness, at.Addr().Unmap().WithZone(""), int(at.Port())
	if !addr.IsLoopback() && !slices.Contains(interfaceIPs(net.InterfaceAddrs), addr) {
		return nil
	}
	all, _ := sockdiag.Listeners(port)
	serving := sockdiag.Acceptors(addr, all)
	prior := slices.DeleteFunc(slices.Clone(check.prior), func(l sockdiag.Listener) bool { return !slices.Contains(serving, l.Inode) })
	if len(serving) == 0 || len(prior) < len(serving) {
		return nil
	}
	return t.ports.with(ctx, port, func(p *portCache) error {
		if err := r.identifySockets(ctx, t, all, p); err != nil || p.owned[prior[0].Inode] {
			return err
		}
		if check.conflict == nil {
			check.conflict = fmt.Errorf("%s was listening before this command started", r.describeHolder(prior[0]))
		}
		return check.conflict
	})
}

func (r *Runner) describeHolder(l sockdiag.Listener) string {
	holders, _ := findHolders(proc.PIDs(), []sockdiag.Listener{l})
	pid := holders[l.Inode]
	if pid == 0 {
		return "another process"
	}
	name, _ := os.ReadFile(proc.Path(pid, "comm"))
	text := fmt.Sprintf("process %d (%s)", pid, strings.TrimSpace(string(name)))
	if t := r.owner(pid); t != nil {
		text += " of " + t.spawn.Key.String()
	}
	return text
}
