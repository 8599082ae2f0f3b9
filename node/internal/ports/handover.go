package ports

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/internal/mux"
	sup "github.com/supnode/supnode/supervisor"
)

// handoverPart is the name of savedService in a handover. Earlier releases use the same name.
const handoverPart = "execsvc"

type savedService struct {
	Restarts uint64
	Table    tableReply // so that published ports work before the node has caught up
}

func listenerName(listen sup.ListenAddr) string { return "publish " + string(listen) }

// portGroup is a set of published ports that pause together.
type portGroup struct {
	inplace.Gate
	paused atomic.Bool  // other nodes' connections are refused
	open   atomic.Int64 // connections, from clients and from other nodes
}

func (p *Publisher) groupOf(listen sup.ListenAddr) *portGroup {
	if listen.AddrPort().Addr() == defaultAddr {
		return &p.internal
	}
	return &p.external
}

// count counts the connection that dial establishes.
func (g *portGroup) count(dial func() (mux.Upstream, error)) (mux.Upstream, error) {
	g.open.Add(1)
	upstream, err := dial()
	if err != nil {
		g.open.Add(-1)
		return nil, err
	}
	return func(ctx context.Context, client net.Conn) {
		defer g.open.Add(-1)
		upstream(ctx, client)
	}, nil
}

// pause waits until the group's connections have closed or ctx is done.
func (g *portGroup) pause(ctx context.Context) (resume func()) {
	g.paused.Store(true)
	accept := g.Pause(ctx)
	inplace.Await(ctx, func() bool { return g.open.Load() == 0 })
	return func() {
		accept()
		g.paused.Store(false)
	}
}

// Pause prepares for a restart in place. New connections wait in the listen queues or go to another
// node, and open ones get time to finish. It proceeds from the outside in, because a command may need
// a port on 127.0.0.1 to answer a request.
func (p *Publisher) Pause(ctx context.Context) (resume func()) {
	var resumes []func()
	for _, pause := range []func(context.Context) func(){p.external.pause, p.pauseForwarding} {
		grace, cancel := context.WithTimeout(ctx, inplace.Grace)
		resumes = append(resumes, pause(grace))
		cancel()
	}
	return func() {
		for _, resume := range resumes {
			resume()
		}
	}
}

// pauseForwarding pauses the ports on 127.0.0.1 and `supnode forward`.
func (p *Publisher) pauseForwarding(ctx context.Context) (resume func()) {
	p.paused.Store(true)
	resumePorts := p.internal.pause(ctx)
	// The pause after the last connection lets its carrier send what is queued.
	for open := p.tunnels.active() || p.listens(); open; {
		open = len(p.forwarded)+len(p.open) > 0
		if p.life.Sleep(ctx, 50*time.Millisecond) != nil {
			break
		}
	}
	return func() {
		resumePorts()
		p.paused.Store(false)
	}
}

// Save adds the published ports to a handover. The runner saves the child sockets.
func (p *Publisher) Save(h *inplace.Handover) {
	t, version := p.table.versioned()
	h.Put(handoverPart, savedService{Restarts: p.restarts + 1, Table: tableReply{Version: version, Services: &t.Services}})
	p.external.Save(h)
	p.internal.Save(h)
}

// Restore is the inverse of Save. Call it before Run.
func (p *Publisher) Restore(h *inplace.Handover) error {
	var s savedService
	if err := h.Get(handoverPart, &s); err != nil {
		return err
	}
	p.restarts = s.Restarts
	p.table.update(*s.Table.Services, s.Table.Version)
	p.inherited = map[sup.ListenAddr]inplace.Socket{}
	for listen := range p.table.load().ports {
		if !p.allows(listen) {
			continue // its socket is closed with the handover
		}
		socket, err := h.TakeListener(listenerName(listen))
		if err != nil {
			return err
		}
		if socket != nil {
			p.inherited[listen] = socket
		}
	}
	return nil
}

// Restarts returns how often the process has restarted in place, according to Restore.
func (p *Publisher) Restarts() uint64 { return p.restarts }
