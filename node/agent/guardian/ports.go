//go:build linux

package guardian

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// dialWithin bounds a connection to a command of this host.
const dialWithin = 3 * time.Second

// Dial connects to a port at which processes of an incarnation's command listen, and nobody else: at loopback, or at the one address
// where they do.
func (r *Runner) Dial(ctx context.Context, k sup.Key, inc sup.Incarnation, port int) (net.Conn, error) {
	name := id{k, inc}
	r.mu.Lock()
	c := r.tasks[name]
	runs := c != nil && c.pid != 0 && c.cleared == nil
	r.mu.Unlock()
	if !runs {
		return nil, errors.New("it does not run there any more")
	}
	t := r.tag(k, inc)
	before, err := listeners(port)
	if err != nil {
		return nil, err
	}
	for _, l := range before {
		at, takers := l.reached(before)
		if !r.own(name, t, takers) {
			continue
		}
		d := net.Dialer{Timeout: dialWithin}
		conn, err := d.DialContext(ctx, "tcp", netip.AddrPortFrom(at, uint16(port)).String())
		if err != nil {
			return nil, err
		}
		// The sockets that were the command's before still listen, so one of them has taken the connection.
		after, err := listeners(port)
		if _, now := l.reached(after); err == nil && slices.Equal(now, takers) {
			return conn, nil
		}
		conn.Close()
		return nil, fmt.Errorf("whoever listens on port %d changes right now", port)
	}
	return nil, fmt.Errorf("none of its processes listens on port %d, or others do too", port)
}

// tag is that of an incarnation's processes.
func (r *Runner) tag(k sup.Key, inc sup.Incarnation) tag {
	return tag{nodeID: r.config.NodeID, supervisor: string(k.Supervisor), child: string(k.Child), incarnation: strconv.FormatUint(inc.Token(), 10)}
}

// A listening is a socket that listens, as /proc/net tells it.
type listening struct {
	addr  netip.Addr
	inode string
}

// reached is where a listener is connected to, and which sockets of all may take a connection that is made there.
func (l listening) reached(all []listening) (at netip.Addr, inodes []string) {
	if at = l.addr; at.IsUnspecified() {
		at = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		if l.addr.Is6() {
			at = netip.IPv6Loopback()
		}
	}
	return at, takers(at, all)
}

// takers are the sockets of all that may take a connection to an address. One of that very address is preferred, then one of all addresses
// of its family; one of all IPv6 addresses may take IPv4 too.
func takers(at netip.Addr, all []listening) (inodes []string) {
	var general, both []string
	for _, l := range all {
		switch {
		case l.addr == at:
			inodes = append(inodes, l.inode)
		case l.addr.IsUnspecified() && l.addr.Is6() == at.Is6():
			general = append(general, l.inode)
		case l.addr.IsUnspecified() && l.addr.Is6():
			both = append(both, l.inode)
		}
	}
	if inodes == nil {
		inodes = general
	}
	if inodes == nil {
		inodes = both
	}
	slices.Sort(inodes)
	return inodes
}

// listeners are the sockets that listen on a port. The kernel lists those that listen before all others.
func listeners(port int) (all []listening, err error) {
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		f, err := os.Open(path)
		if errors.Is(err, os.ErrNotExist) {
			continue // a host without IPv6
		}
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			l, at, listens := parseListener(lines.Text())
			if at == port && listens {
				all = append(all, l)
			}
			if at != 0 && !listens {
				break
			}
		}
		f.Close()
		if err := lines.Err(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// parseListener reads a line of /proc/net/tcp or tcp6; port 0: it is none.
func parseListener(line string) (l listening, port int, listens bool) {
	f := strings.Fields(line)
	if len(f) < 10 {
		return l, 0, false
	}
	addr, number, _ := strings.Cut(f[1], ":")
	words, err := hex.DecodeString(addr)
	n, err2 := strconv.ParseUint(number, 16, 16)
	if err != nil || err2 != nil || len(words) != 4 && len(words) != 16 {
		return l, 0, false
	}
	for i := 0; i < len(words); i += 4 { // each word is written as a number of this host's
		binary.NativeEndian.PutUint32(words[i:], binary.BigEndian.Uint32(words[i:]))
	}
	l.addr, _ = netip.AddrFromSlice(words)
	l.addr, l.inode = l.addr.Unmap(), f[9]
	return l, int(n), f[3] == "0A"
}

// maxKnown bounds the sockets that are known to be a command's.
const maxKnown = 64

// own reports whether all of these sockets are a command's.
func (r *Runner) own(name id, t tag, inodes []string) bool {
	known := func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		c := r.tasks[name]
		return c != nil && !slices.ContainsFunc(inodes, func(i string) bool { return !slices.Contains(c.listens, i) })
	}
	if len(inodes) == 0 || known() {
		return len(inodes) > 0
	}
	var found []string
	looked := map[int]bool{}
	for _, pid := range pids() {
		if t.has(pid, looked) {
			found = append(found, socketsOf(pid, inodes)...)
		}
	}
	r.mu.Lock()
	if c := r.tasks[name]; c != nil {
		c.listens = append(c.listens, found...)
		c.listens = c.listens[max(0, len(c.listens)-maxKnown):]
	}
	r.mu.Unlock()
	return known()
}

// socketsOf are those of these sockets that a process has; none when it is gone, or not ours to look at.
func socketsOf(pid int, inodes []string) (found []string) {
	dir := "/proc/" + strconv.Itoa(pid) + "/fd/"
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		link, _ := os.Readlink(dir + f.Name())
		if i, is := strings.CutPrefix(link, "socket:["); is && slices.Contains(inodes, strings.TrimSuffix(i, "]")) {
			found = append(found, strings.TrimSuffix(i, "]"))
		}
	}
	return found
}
