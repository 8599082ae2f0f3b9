package membership

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/bootstrap"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// confirmationTTL is how long a known server's confirmation of an unknown one is trusted.
	confirmationTTL = time.Minute
	// maxUnknown bounds each map of unknownPeers.
	maxUnknown = 16
)

// unknownPeers tracks servers that are missing from the local, possibly outdated, Raft
// configuration.
type unknownPeers struct {
	mu        sync.Mutex // guards the fields below
	confirmed map[raft.ServerID]time.Time
	waiting   map[sup.NodeName]arrival
}

// arrival is the last bootstrap poll of a server with an empty data directory.
type arrival struct {
	addr string
	at   time.Time
}

// NoteEmpty records a bootstrap poll from a server with an empty data directory.
func (m *Manager) NoteEmpty(name sup.NodeName, addr string) {
	s := &m.unknown
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil || len(s.waiting) >= maxUnknown {
		s.waiting = map[sup.NodeName]arrival{}
	}
	s.waiting[name] = arrival{addr, time.Now()}
}

// emptyAddr returns the address of an empty server that polled recently, or "".
func (s *unknownPeers) emptyAddr(name sup.NodeName) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.waiting[name]; time.Since(a.at) < 3*bootstrap.MaxRetry {
		return a.addr
	}
	return ""
}

// Confirm lets id open Raft connections because a known server confirmed its membership.
func (m *Manager) Confirm(id raft.ServerID) {
	s := &m.unknown
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.confirmed == nil || len(s.confirmed) >= maxUnknown {
		s.confirmed = map[raft.ServerID]time.Time{}
	}
	s.confirmed[id] = time.Now()
}

func (s *unknownPeers) isConfirmed(id raft.ServerID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.confirmed[id]
	return ok && time.Since(at) < confirmationTTL
}

// RaftPeers tells the Raft transport how to reach servers and which to accept.
func (m *Manager) RaftPeers() rpc.Peers[raft.ServerAddress] {
	return rpc.Peers[raft.ServerAddress]{Own: raft.ServerAddress(m.peers.ID()), Where: m.resolve, Known: m.acceptRaft}
}

// acceptRaft reports whether a peer may open a Raft connection. An unknown peer is verified in the
// background, so a later attempt may succeed.
func (m *Manager) acceptRaft(as raft.ServerAddress) bool {
	id := raft.ServerID(as)
	if m.replica.Started() {
		for _, s := range m.replica.Configuration() {
			if s.ID == id {
				return true
			}
		}
	}
	if m.unknown.isConfirmed(id) {
		return true
	}
	select {
	case m.unverified <- id:
	default: // a verification is already queued
	}
	return false
}

// verifyPeers asks the known servers about unknown ones until ctx is done.
func (m *Manager) verifyPeers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-m.unverified:
			for _, s := range m.peers.Book.ByHealth() {
				if s.Name == m.peers.Name || s.Name == rpc.NodeOf(id) {
					continue
				}
				var who peers.WhoReply
				if m.peers.Call(ctx, s, peers.MethodWho, peers.WhoRequest{Node: m.peers.Name, Server: id}, &who) == nil && who.Serves {
					m.Confirm(id)
					break
				}
			}
		}
	}
}

// resolve returns the addresses of a server.
func (m *Manager) resolve(server raft.ServerAddress) []string {
	addrs := m.peers.Book.Addrs(rpc.NodeOf(server))
	if len(addrs) == 0 { // a new server may campaign before its address book is filled
		m.replica.FSM.View(func(s *fsm.State) {
			if is := s.Node(rpc.NodeOf(server)); is != nil && is.Addr != "" {
				addrs = []string{is.Addr}
			}
		})
	}
	if at := m.unknown.emptyAddr(rpc.NodeOf(server)); at != "" && !slices.Contains(addrs, at) {
		addrs = append(addrs, at)
	}
	return addrs
}
