package ports

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodServices waits for a table that is newer than the caller's: tableVersion → tableReply.
const methodServices = "services"

const (
	// tableWait is how long a server holds a call when the table does not change.
	tableWait = 10 * time.Second
	// minTablePause is the least time between two tables that a server computes. A server also
	// pauses for tableDuty times as long as the computation took.
	minTablePause = 10 * time.Millisecond
	tableDuty     = 20
	// tableRetry is how soon a server notices a change of role. An agent retries a call, and looks for a
	// new leader, four times as often in a small cluster.
	tableRetry = time.Second
)

// Source provides the table of services.
type Source interface {
	FSM() *fsm.FSM // nil on an agent
	LeaderName() sup.NodeName
}

// tableVersion identifies a table, and a state in which it was current.
type tableVersion struct {
	Gen    uint64 `cbor:"1,keyasint"`
	Index  uint64 `cbor:"2,keyasint"`
	Digest []byte `cbor:"3,keyasint,omitempty"`
}

func (v tableVersion) before(w tableVersion) bool {
	return cmp.Or(cmp.Compare(v.Gen, w.Gen), cmp.Compare(v.Index, w.Index)) < 0
}

type tableReply struct {
	Version  tableVersion  `cbor:"1,keyasint"`
	Services *fsm.Services `cbor:"2,keyasint,omitempty"` // nil if the caller's table is as good
}

// table is an index of fsm.Services.
type table struct {
	fsm.Services
	ports    map[sup.ListenAddr]*fsm.Service
	addrs    map[sup.NodeName]string
	outdated chan struct{} // closed when it is replaced
}

func newTable(services fsm.Services) *table {
	t := &table{services, map[sup.ListenAddr]*fsm.Service{}, map[sup.NodeName]string{}, make(chan struct{})}
	for _, n := range services.Nodes {
		t.addrs[n.Name] = n.Addr
	}
	for i, port := range services.Ports {
		t.ports[port.Listen] = &services.Ports[i]
	}
	return t
}

func (t *table) listens(listen sup.ListenAddr, node sup.NodeName) (ok bool) {
	if port := t.ports[listen]; port != nil {
		_, ok = slices.BinarySearch(port.Nodes, node)
	}
	return ok
}

// tableHolder holds the newest table that the node has seen.
type tableHolder struct {
	current atomic.Pointer[table]
	mu      sync.Mutex // guards version, and orders it with current
	version tableVersion
}

func (h *tableHolder) init() { h.current.Store(newTable(fsm.Services{})) }

func (h *tableHolder) load() *table { return h.current.Load() }

func (h *tableHolder) versioned() (*table, tableVersion) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.load(), h.version
}

// update stores the services of a state, unless those of a later state are known.
func (h *tableHolder) update(services fsm.Services, v tableVersion) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if v.before(h.version) {
		return
	}
	h.version.Gen, h.version.Index = v.Gen, v.Index
	if old := h.load(); !reflect.DeepEqual(old.Services, services) {
		h.version.Digest = nil
		if len(services.Nodes)+len(services.Ports) > 0 {
			encoded, _ := json.Marshal(services) // plain data always encodes
			sum := sha256.Sum256(encoded)
			h.version.Digest = sum[:]
		}
		h.current.Store(newTable(services))
		close(old.outdated)
	}
}

// await returns the table as soon as it differs from the caller's and is not older, or when ctx is done.
func (h *tableHolder) await(ctx context.Context, known tableVersion) tableReply {
	for {
		t, v := h.versioned()
		if !v.before(known) && !slices.Equal(v.Digest, known.Digest) {
			return tableReply{v, &t.Services}
		}
		select {
		case <-t.outdated:
		case <-ctx.Done():
			return tableReply{Version: v}
		}
	}
}

// followTable computes the table on a server, and asks for it on an agent.
func (p *Publisher) followTable(ctx context.Context) {
	for turn := rand.Uint(); ctx.Err() == nil && !p.life.IsClosing(); turn++ {
		if r := p.source.FSM(); r != nil {
			p.computeTable(ctx, r)
		} else if err := p.fetchTable(ctx, turn); peers.IsUnsupported(err) {
			_ = p.life.Sleep(ctx, tableWait) // the loop checks
		} else if err != nil {
			_ = p.life.Sleep(ctx, tableRetry/4+p.peers.BackgroundPause())
		} else {
			_ = p.life.Sleep(ctx, p.peers.BackgroundPause()) // every change sends each agent the whole table
		}
	}
}

// computeTable returns when the state has changed or the node is no longer a server.
func (p *Publisher) computeTable(ctx context.Context, r *fsm.FSM) {
	var services fsm.Services
	var v tableVersion
	var took time.Duration
	r.View(func(s *fsm.State) {
		began := time.Now()
		services, v = s.Services(), tableVersion{Gen: s.Gen(), Index: s.Index()}
		took = time.Since(began)
	})
	p.table.update(services, v)
	_ = p.life.Sleep(ctx, min(max(minTablePause, tableDuty*took), tableRetry))
	for timedOut := true; timedOut && ctx.Err() == nil && p.source.FSM() == r; {
		wait, cancel := context.WithTimeout(ctx, tableRetry)
		timedOut = r.WaitIndex(wait, v.Index+1) != nil && wait.Err() != nil
		cancel()
	}
}

// fetchTable asks the leader, or without one the server whose turn it is.
func (p *Publisher) fetchTable(ctx context.Context, turn uint) error {
	leader, servers := p.source.LeaderName(), p.peers.Book.All()
	server := servers[turn%uint(len(servers))]
	if i := slices.IndexFunc(servers, func(s peers.Server) bool { return s.Name == leader }); i >= 0 {
		server = servers[i]
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithTimeout(ctx, tableWait+p.peers.Port.Timeout(callTimeout))
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		for p.life.Sleep(ctx, tableRetry/4+time.Duration(p.peers.Stagger.Load())) == nil && p.source.LeaderName() == leader {
		}
	})
	var reply tableReply
	_, known := p.table.versioned()
	err := p.peers.Port.Call(ctx, server.Addr, server.Name, methodServices, known, &reply)
	if err == nil && reply.Services != nil {
		p.table.update(*reply.Services, reply.Version)
	}
	return err
}
