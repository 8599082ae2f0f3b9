package ports

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// agentOf is the Source of an agent with the given leader.
type agentOf sup.NodeName

func (agentOf) FSM() *fsm.FSM              { return nil }
func (l agentOf) LeaderName() sup.NodeName { return sup.NodeName(l) }

func openPort(t *testing.T, name sup.NodeName) *rpc.Port {
	t.Helper()
	port, err := rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0", Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	return port
}

func TestStaggeredAgentPausesBetweenTables(t *testing.T) {
	t.Parallel()
	const stagger = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
	defer cancel()
	server, calls := openPort(t, "n1"), make(chan time.Time, 4)
	server.Handle(methodServices, func(context.Context, sup.NodeName, []byte) (any, error) {
		select {
		case calls <- time.Now():
		default:
			cancel()
		}
		return tableReply{Services: &fsm.Services{}}, nil // at once, as during a rollout
	})
	book := peers.NewBook([]peers.Server{{Name: "n1", Addr: server.Advertise()}}, nil, nil)
	client := peers.NewClient("a1", openPort(t, "a1"), book, fsm.Lease{})
	client.Stagger.Store(int64(stagger))
	p := &Publisher{Service: &Service{peers: client, life: lifetime.New("a1", hclog.NewNullLogger())}, source: agentOf("n1")}
	p.table.init()
	p.followTable(ctx)

	if len(calls) < cap(calls) {
		t.Fatalf("the agent asked only %d times", len(calls))
	}
	for last := <-calls; len(calls) > 0; {
		next := <-calls
		if pause := next.Sub(last); pause < 4*stagger {
			t.Errorf("the agent asked again after %s", pause)
		}
		last = next
	}
}
