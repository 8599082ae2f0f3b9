package proxy

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/testenv/faultproxy"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

// Anyone stands for any caller of a node's advertised address.
const Anyone = "*"

// link is the proxy that one node dials to reach another.
type link struct {
	faultproxy.Proxy
	from, to string
	made     atomic.Int64 // counts the accepted connections

	mu    sync.Mutex
	hangs bool       // new connections carry no data
	hung  []net.Conn // such connections, which Join closes
}

// Net is the links between all pairs of nodes, and one from Anyone to each. Its methods are for one goroutine.
type Net struct {
	names   []string
	targets map[string]string
	pid     func(node string) int
	links   map[[2]string]*link // never changed once the first one listens
}

// New creates a link for each ordered pair of nodes, and one from Anyone to each. pid returns a
// node's PID, or 0, so that its cuts also apply on the shared links. Any cut blocks unidentified
// callers there.
func New(nodes map[string]string, pid func(node string) int) (*Net, error) {
	n := &Net{names: slices.Sorted(maps.Keys(nodes)), targets: maps.Clone(nodes), pid: pid, links: make(map[[2]string]*link)}
	for _, to := range n.names {
		for _, from := range append([]string{Anyone}, n.others(to)...) {
			l := &link{Proxy: faultproxy.Proxy{Addr: machine.Addr(), Target: nodes[to]}, from: from, to: to}
			l.Gates = func(c net.Conn) (there, back *faultproxy.Gate) {
				l.made.Add(1)
				return n.gates(l, c)
			}
			n.links[[2]string{from, to}] = l
		}
	}
	for _, l := range n.links {
		if err := l.Start(); err != nil {
			n.Close()
			return nil, err
		}
	}
	return n, nil
}

// gates returns a link's forward and reverse gates.
func (n *Net) gates(over *link, c net.Conn) (there, back *faultproxy.Gate) {
	if over.from == Anyone {
		switch from := n.caller(c); from {
		case "":
		case over.to:
			return new(faultproxy.Gate), new(faultproxy.Gate) // nothing is between a node and itself
		default:
			over = n.link(from, over.to)
		}
	}
	if over.keepsHanging(c) {
		held := new(faultproxy.Gate)
		held.Set(func(f *faultproxy.Faults) { f.Held = true })
		return held, held
	}
	return &over.There, &over.Back
}

// caller returns the node that dialed an accepted connection, or "" if it is unknown.
func (n *Net) caller(c net.Conn) string {
	inode := proc.Dialer(c)
	for _, name := range n.names {
		if held, _ := proc.SocketsOf(n.pid(name)); held[inode] { // empty for a process that has exited
			return name
		}
	}
	return ""
}

// Close closes all links and waits for their goroutines.
func (n *Net) Close() {
	for _, l := range n.links {
		l.Close()
	}
}

// Addr returns the address that node from dials to reach node to.
func (n *Net) Addr(from, to string) string { return n.link(from, to).Addr }

// Ports returns the ports that the links listen on.
func (n *Net) Ports() []int {
	var out []int
	for _, l := range n.links {
		out = append(out, portOf(l.Addr))
	}
	return out
}

// Made returns the number of connections made over a link.
func (n *Net) Made(from, to string) int { return int(n.link(from, to).made.Load()) }

// Cut holds everything that from sends to to: its own connections' bytes and its answers on to's. What was held arrives
// after Join.
func (n *Net) Cut(from, to string) {
	n.direction(from, to, func(f *faultproxy.Faults) { f.Held = true })
}

// Isolate cuts a node off from all others, both ways.
func (n *Net) Isolate(node string) {
	n.Mute(node)
	n.Deafen(node)
}

// Mute holds a node's outgoing traffic.
func (n *Net) Mute(node string) {
	for _, other := range n.others(node) {
		n.Cut(node, other)
	}
}

// Deafen holds a node's incoming traffic.
func (n *Net) Deafen(node string) {
	for _, other := range n.others(node) {
		n.Cut(other, node)
	}
}

// Delay makes what from sends to to arrive d later.
func (n *Net) Delay(from, to string, d time.Duration) {
	n.direction(from, to, func(f *faultproxy.Faults) { f.Delay = d })
}

// Lose emulates packet loss as TCP presents it: a share of the writes, and everything queued behind
// them, arrives one retransmission timeout late.
func (n *Net) Lose(from, to string, share float64, rto time.Duration) {
	n.direction(from, to, func(f *faultproxy.Faults) { f.Loss, f.RTO = share, rto })
}

// Restore undoes Cut.
func (n *Net) Restore(from, to string) {
	n.direction(from, to, func(f *faultproxy.Faults) { f.Held = false })
}

// Set changes what happens to from's connections to to.
func (n *Net) Set(from, to string, m faultproxy.Mode) error { return n.link(from, to).Set(m) }

// Join restores all links and delivers the held data.
func (n *Net) Join() error {
	for _, l := range n.links {
		if err := errors.Join(l.Set(faultproxy.Pass), l.openPort()); err != nil {
			return err
		}
		for _, g := range []*faultproxy.Gate{&l.There, &l.Back} {
			g.Set(func(f *faultproxy.Faults) { *f = faultproxy.Faults{} })
		}
	}
	return nil
}

// Around lists connections that bypass the proxies or use another node's link. Reading /proc is not
// atomic, so a connection must be seen twice, and PIDs are looked up after each read. Connections
// without an owner belong to exiting processes.
func (n *Net) Around() ([]string, error) {
	first, err := n.foreign()
	if err != nil || len(first) == 0 {
		return nil, err
	}
	second, err := n.foreign()
	if err != nil || len(second) == 0 {
		return nil, err
	}
	running, err := proc.All()
	var out []string
	for _, p := range running {
		held, _ := proc.SocketsOf(p.PID) // empty for a process that has exited
		for inode := range held {
			if text, again := second[inode]; again && first[inode] != "" {
				out = append(out, fmt.Sprintf("%s, of %s", text, p))
			}
		}
	}
	slices.Sort(out)
	return out, err
}

func (n *Net) foreign() (map[uint64]string, error) {
	sockets, err := proc.Sockets()
	if err != nil {
		return nil, err
	}
	mine, err := proc.SocketsOf(os.Getpid())
	if err != nil {
		return nil, err
	}
	out, own := make(map[uint64]string), make(map[string]map[uint64]bool)
	scan := func(node string, port int, what string) {
		for _, s := range sockets {
			if s.RemotePort == port && s.State == proc.Established && s.Inode != 0 && !mine[s.Inode] && !own[node][s.Inode] {
				out[s.Inode] = fmt.Sprintf("a connection from port %d %s", s.LocalPort, what)
			}
		}
	}
	for _, name := range n.names {
		own[name], _ = proc.SocketsOf(n.pid(name)) // empty for a process that has exited
		port := portOf(n.targets[name])
		scan(name, port, fmt.Sprintf("to %s's own port %d", name, port))
	}
	for _, l := range n.links {
		if l.from != Anyone {
			scan(l.from, portOf(l.Addr), fmt.Sprintf("over the link from %s to %s", l.from, l.to))
		}
	}
	return out, nil
}

func (n *Net) direction(from, to string, change func(*faultproxy.Faults)) {
	gates := []*faultproxy.Gate{&n.link(from, to).There, &n.link(to, from).Back}
	for _, name := range n.names {
		l := n.link(Anyone, name)
		gates = append(gates, &l.There, &l.Back)
	}
	for _, g := range gates {
		g.Set(change)
	}
}

func (n *Net) link(from, to string) *link {
	l := n.links[[2]string{from, to}]
	if l == nil {
		panic(fmt.Sprintf("there is no link from %q to %q", from, to))
	}
	return l
}

func (n *Net) others(node string) []string {
	return slices.DeleteFunc(slices.Clone(n.names), func(o string) bool { return o == node })
}

func portOf(addr string) int {
	_, text, _ := net.SplitHostPort(addr)
	p, err := strconv.Atoi(text)
	if err != nil {
		panic(fmt.Sprintf("%q has no port", addr))
	}
	return p
}
