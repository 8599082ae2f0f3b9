package ports

import (
	"slices"
	"sync/atomic"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/view"
	sup "github.com/supnode/supnode/supervisor"
)

// table is an index of fsm.Services.
type table struct {
	fsm.Services
	ports    map[sup.ListenAddr]*fsm.Service
	addrs    map[sup.NodeName]string
	answered []fsm.Route   // Routes, followed by Stopped
	outdated chan struct{} // closed when it is replaced
}

func newTable(services fsm.Services) *table {
	t := &table{
		Services: services, ports: map[sup.ListenAddr]*fsm.Service{}, addrs: map[sup.NodeName]string{},
		answered: append(slices.Clip(services.Routes), services.Stopped...), outdated: make(chan struct{}),
	}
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

// tableHolder holds the table on which the node acts.
type tableHolder struct{ current atomic.Pointer[table] }

func (h *tableHolder) init() { h.current.Store(newTable(fsm.Services{})) }

func (h *tableHolder) load() *table { return h.current.Load() }

func (h *tableHolder) update(services fsm.Services) {
	close(h.current.Swap(newTable(services)).outdated)
}

// followView passes changes of the view to the table and the proxy. The table stays empty until the view
// has settled, because clients try another host if a port is closed, but not if its replicas are long gone.
func (p *Publisher) followView(before, now *view.Snapshot) {
	if now.Revoked.Differs(&before.Revoked) {
		p.Proxy.SetRevoked(now.RevokedUntil())
	}
	isNew := !before.Settled || now.Services.Differs(&before.Services)
	if now.Settled && now.Services.Known() && isNew {
		p.table.update(now.Services.Content)
	}
}
