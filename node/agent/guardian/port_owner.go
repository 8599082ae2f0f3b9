//go:build linux

package guardian

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// A port that another process held before a command began says nothing of that command, which may just fail to listen there. Who listens
// there later may do so for it, as the proxy of a container does.

// lookAgain is the pause between two searches for the processes that hold a port.
const lookAgain = 5 * time.Second

// strangers are the sockets that listened on a probe's port before its command began.
type strangers struct {
	before []string

	mu     sync.Mutex // guards the rest: an HTTP probe that was given up may still be connecting
	taken  string     // what was wrong at the last search
	looked time.Time
}

// strangersOf finds them; none where /proc does not tell.
func strangersOf(spec sup.Ready) *strangers {
	s := &strangers{}
	port := ""
	if spec.TCP != "" {
		_, port, _ = net.SplitHostPort(spec.TCP)
	} else if u, err := url.Parse(spec.HTTP); err == nil {
		port = cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	if n, err := strconv.Atoi(port); err == nil {
		all, _ := listeners(n)
		for _, l := range all {
			s.before = append(s.before, l.inode)
		}
	}
	return s
}

// dialer connects for the readiness of a command, and refuses a connection that a stranger of this host has taken.
func (r *Runner) dialer(a agent.Spawn, s *strangers) dialing {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil || len(s.before) == 0 {
			return conn, err
		}
		if why := r.taken(a, s, conn.RemoteAddr()); why != "" {
			conn.Close()
			return nil, fmt.Errorf("%s is taken: %s", addr, why)
		}
		return conn, nil
	}
}

// taken says which stranger takes the connections to an address; empty = none is known to.
func (r *Runner) taken(a agent.Spawn, s *strangers, remote net.Addr) string {
	at, err := netip.ParseAddrPort(remote.String())
	if err != nil || !ofThisHost(at.Addr().Unmap()) {
		return ""
	}
	all, _ := listeners(int(at.Port()))
	by := takers(at.Addr().Unmap(), all)
	if len(by) == 0 || slices.ContainsFunc(by, func(inode string) bool { return !slices.Contains(s.before, inode) }) {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken != "" && time.Since(s.looked) < lookAgain {
		return s.taken
	}
	s.taken, s.looked = "", time.Now()
	if !r.own(id{a.Key, a.Inc}, r.tag(a.Key, a.Inc), by) { // it may have been handed an old socket
		s.taken = heldBy(by) + " listened there before this command began"
	}
	return s.taken
}

// ofThisHost reports whether an address is one of this host's.
func ofThisHost(at netip.Addr) bool {
	if at.IsLoopback() {
		return true
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		p, err := netip.ParsePrefix(a.String())
		return err == nil && p.Addr() == at.WithZone("")
	})
}

// heldBy names the process that holds one of these sockets, as far as this one may know.
func heldBy(inodes []string) string {
	for _, pid := range pids() {
		if len(socketsOf(pid, inodes)) == 0 {
			continue
		}
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		who := fmt.Sprintf("process %d (%s)", pid, strings.TrimSpace(string(name)))
		if t := readTag(pid); t.child != "" {
			who += " of " + sup.Key{Supervisor: sup.Name(t.supervisor), Child: sup.ChildID(t.child)}.String()
		}
		return who
	}
	return "another process"
}
