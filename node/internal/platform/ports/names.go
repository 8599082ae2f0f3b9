package ports

import (
	"os"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	sup "github.com/supnode/supnode/supervisor"
)

// Siblings implements guardian.Network.
func (p *Publisher) Siblings(k sup.Key, inc sup.Incarnation) (names []string, listed bool, outdated <-chan struct{}) {
	t := p.table.load()
	i := slices.IndexFunc(t.Networks, func(n fsm.Network) bool { return n.Supervisor == k.Supervisor })
	if i < 0 {
		return nil, false, t.outdated
	}
	for _, sibling := range t.Networks[i].Siblings {
		if t.Networks[i].Reaches(k.Child, sibling.ID) {
			names = append(names, sibling.Names()...)
		}
	}
	return names, slices.ContainsFunc(t.Networks[i].Clients, func(b fsm.Backend) bool { return b.Key == k && b.Inc == inc }), t.outdated
}

// ServeSiblings implements guardian.Network.
func (p *Publisher) ServeSiblings(k sup.Key, socket inplace.Socket) (remove func()) {
	l := proxy.NamesListener(k.Supervisor)
	l.Target.Key = k
	return p.Proxy.Listen(l, socket)
}

// ServeMappedPort implements guardian.Network.
func (p *Publisher) ServeMappedPort(k sup.Key, inc sup.Incarnation, socket inplace.Socket) (remove func()) {
	target := proxy.Target{Key: k, Inc: inc, LastResort: true, Mapped: true}
	return p.Proxy.Listen(proxy.Listener{Kind: proxy.KindMapped, Name: k.String(), Target: target}, socket)
}

// ServeDNS serves the name server of a private container for the guardian, until remove closes its sockets.
func (p *Publisher) ServeDNS(hosts string, udp, tcp *os.File) (remove func()) {
	removeUDP := p.Proxy.Listen(proxy.Listener{Kind: proxy.KindDNSOverUDP, Name: hosts}, udp)
	removeTCP := p.Proxy.Listen(proxy.Listener{Kind: proxy.KindDNSOverTCP, Name: hosts}, tcp)
	return func() {
		removeUDP()
		removeTCP()
	}
}

// Reserves implements guardian.Network.
func (p *Publisher) Reserves(port int) bool {
	_, found := slices.BinarySearch(p.table.load().Reserved, port)
	return found
}
