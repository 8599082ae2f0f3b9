package node

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
)

func TestRelayNeedsAServerAtOneEnd(t *testing.T) {
	book := peers.NewBook([]peers.Server{{Name: "n1"}, {Name: "n2"}}, nil)
	n := &Node{peers: peers.NewClient("n2", nil, book, fsm.Lease{})}
	if n.allowsRelay("a1", "n1") {
		t.Error("an agent acts as a relay")
	}
	n.serving.Store(&server{})
	if !n.allowsRelay("a1", "n1") || !n.allowsRelay("n1", "a1") {
		t.Error("a server does not relay between an agent and a server")
	}
	if n.allowsRelay("a1", "a1") || n.allowsRelay("a1", "a2") {
		t.Error("a server relays to an address that an agent chose")
	}
}
