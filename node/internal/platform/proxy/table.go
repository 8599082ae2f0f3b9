package proxy

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// table is an index of a Config. Only the turns of its pools change.
type table struct {
	*Config
	routeTable
	ports    map[sup.ListenAddr]*pool
	senders  map[sup.ListenAddr][]sup.NodeName // the nodes that listen on a port, sorted
	networks map[sup.Name]*network
	outdated chan struct{} // closed when it is replaced
}

func newTable(c *Config, account func(Listener) *account) *table {
	t := &table{Config: c, ports: map[sup.ListenAddr]*pool{}, senders: map[sup.ListenAddr][]sup.NodeName{}, outdated: make(chan struct{})}
	t.networks = newNetworks(c.Services.Networks, account)
	t.routeTable = newRouteTable(c, account)
	for _, port := range c.Services.Ports {
		t.ports[port.Listen] = newPool(port.Backends, streamRequest{Listen: port.Listen}, account(PortListener(port.Listen)))
		t.senders[port.Listen] = port.Nodes
	}
	return t
}

// streamRequest begins a stream on a carrier.
type streamRequest struct {
	Listen     sup.ListenAddr  `json:"listen"`
	Run        backendID       `json:"run"`
	LastResort bool            `json:"last_resort,omitempty"` // see Target
	Sibling    *siblingRequest `json:"sibling,omitempty"`     // replaces Listen
	Route      string          `json:"route,omitempty"`       // in place of Listen
	Client     netip.Addr      `json:"client,omitzero"`       // of a published port
	WebSocket  bool            `json:"websocket,omitempty"`   // see Target

	Rules string `json:"rules,omitempty"` // the httpproxy.Guard that the requests of a route have passed
}

// admit returns the backend that a node asks for, if that node serves the port.
func (t *table) admit(from sup.NodeName, q streamRequest) (*pool, *fsm.Backend, error) {
	if q.Sibling != nil {
		return t.admitSibling(from, q)
	}
	if q.Route != "" {
		return t.admitRoute(from, q)
	}
	if _, listens := slices.BinarySearch(t.senders[q.Listen], from); !listens {
		return nil, nil, &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("node %s does not publish %s", from, q.Listen)}
	}
	p := t.ports[q.Listen]
	b := p.backend(q.Run)
	if b == nil || b.Node != t.Node {
		return nil, nil, request.NotRunning(q.Run.Key, "is not running behind "+string(q.Listen))
	}
	return p, b, nil
}

// pool is a group of replicas that share connections.
type pool struct {
	backends []fsm.Backend
	request  streamRequest // names the pool to another node
	account  *account
	byID     map[backendID]*fsm.Backend // nil in a small pool
	spread   bool                       // the backends are on several nodes
	turn     *atomic.Uint64
	fallback *atomic.Uint64 // the turn among the backends that are not ready
	sticky   *stickiness    // only of a sticky route
}

type backendID struct {
	Key sup.Key
	Inc uint64
}

func idOf(b *fsm.Backend) backendID { return backendID{b.Key, b.Inc.Token()} }

// maxUnindexed is the size of the largest pool that is searched. Most pools are small, and every change of a route
// rebuilds them all.
const maxUnindexed = 8

func newPool(backends []fsm.Backend, q streamRequest, a *account) *pool {
	p := &pool{backends: backends, request: q, account: a, turn: new(atomic.Uint64), fallback: new(atomic.Uint64)}
	p.fallback.Store(uint64(rand.Uint32()))
	p.turn.Store(uint64(rand.Uint32()))
	for i := range backends {
		p.spread = p.spread || backends[i].Node != backends[0].Node
	}
	if len(backends) > maxUnindexed {
		p.byID = make(map[backendID]*fsm.Backend, len(backends))
		for i := range backends {
			p.byID[idOf(&backends[i])] = &backends[i]
		}
	}
	return p
}

// backend returns the backend with an ID, or nil.
func (p *pool) backend(id backendID) *fsm.Backend {
	if p.byID != nil {
		return p.byID[id]
	}
	for i := range slices.Backward(p.backends) { // the last one wins, as in the index
		if b := &p.backends[i]; idOf(b) == id {
			return b
		}
	}
	return nil
}

// forWebSocket returns a copy of the pool whose connections are marked as WebSockets.
func (p pool) forWebSocket() *pool {
	p.request.WebSocket = true
	return &p
}

// candidates yields the backends in the order in which to try them: the ready ones in rotation, then
// the others and those on avoided nodes.
func (p *pool) candidates(avoid func(sup.NodeName) bool) iter.Seq[*fsm.Backend] {
	return func(yield func(*fsm.Backend) bool) {
		var doubtful []uint64
		first, n := p.turn.Add(1), uint64(len(p.backends))
		for i := range n {
			b := &p.backends[(first+i)%n]
			if !b.Ready || avoid(b.Node) {
				doubtful = append(doubtful, (first+i)%n)
				p.turn.Add(1) // or the next backend would get this one's share
			} else if !yield(b) {
				return
			}
		}
		slices.Sort(doubtful) // or the two rotations could cancel each other
		first, n = p.fallback.Add(1), uint64(len(doubtful))
		for i := range n {
			if !yield(&p.backends[doubtful[(first+i)%n]]) {
				return
			}
		}
	}
}
