package membership

import (
	"context"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
)

// MethodAnnounce tells a disconnected node where the servers are: Announcement → nothing.
const MethodAnnounce = "here"

// Announcement lists the servers with their advertised addresses.
type Announcement struct {
	Servers []peers.Server `cbor:"1,keyasint"`
}

const (
	announceInterval = 2 * time.Second
	// maxAnnounced bounds the nodes contacted per round and the servers accepted per announcement.
	maxAnnounced = 16
)

// announce sends the server addresses to nodes without a session until ctx is done. Otherwise an
// agent could never reconnect after all servers have moved.
func (m *Manager) announce(ctx context.Context) {
	for turn := 0; poll.Next(ctx, announceInterval); turn++ {
		var away []peers.Server
		m.replica.FSM.View(func(s *fsm.State) {
			for member := range s.Nodes() {
				if member.Addr != "" && (member.Status == fsm.MemberDown || member.Status == fsm.MemberLeft) {
					away = append(away, peers.Server{Name: member.Name, Addr: member.Addr})
				}
			}
		})
		var wg sync.WaitGroup
		msg := Announcement{Servers: m.replica.Advertised()}
		for i := range min(len(away), maxAnnounced) {
			to := away[(turn*maxAnnounced+i)%len(away)]
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, m.peers.CallTimeout())
				defer cancel()
				_ = m.peers.Port.Call(ctx, to.Addr, to.Name, MethodAnnounce, msg, nil) // most are down
			})
		}
		wg.Wait()
	}
}

// Record adds the announced addresses as hints. Hints are tried last and the peer is authenticated.
func (a Announcement) Record(c *peers.Client) {
	for _, s := range a.Servers[:min(len(a.Servers), maxAnnounced)] {
		if s.Addr != "" && s.Name != c.Name {
			c.Book.AddHint(s.Name, s.Addr)
		}
	}
}
