package routing

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtual"
)

func newLargeClusterAgent(t *testing.T, network *virtual.Network) *Router {
	servers := []peers.Server{{Name: "n1", Addr: "n1"}, {Name: "n2", Addr: "n2"}}
	terms := fsm.Lease{TTL: int64(3 * time.Second), H: int64(500 * time.Millisecond)}
	client := peers.NewClient("a1", openVirtualPort(t, network, "a1"), peers.NewBook(servers, nil), terms)
	client.Stagger.Store(terms.H)
	r := New(agentRole{}, client, nil, hclog.NewNullLogger())
	r.leaseEnd.Store(new(time.Now().Add(time.Hour)))
	return r
}

func TestA9AgentBacksOffFromAFrozenServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		frozen, dials := network.Start("n1"), 0
		var kernel sync.WaitGroup
		kernel.Go(func() {
			for _, err := frozen.Accept(); err == nil; _, err = frozen.Accept() {
				dials++
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		newLargeClusterAgent(t, network).holdStream(ctx, "n1")
		frozen.Kill()
		kernel.Wait()
		if dials < 4 || dials > 9 { // it would be 20 without the backoff
			t.Errorf("the agent has dialed %d times", dials)
		}
	})
}

func TestA9LateReplyOfADeposedLeaderReplacesNoStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		r := newLargeClusterAgent(t, network)
		open := func(name sup.NodeName, term uint64) candidate {
			server := openVirtualPort(t, network, name)
			server.SetLeader(func() (sup.NodeName, string, bool) { return name, "", true })
			server.OnSync(func(*rpc.SyncConn) { <-t.Context().Done() })
			conn, term, err := r.peers.Port.AwaitSync(t.Context(), string(name), name, func() { server.SetTerm(term) })
			if err != nil {
				t.Fatal(err)
			}
			return candidate{conn, term}
		}
		deposed, current := open("n1", 4), open("n2", 5)
		if r.newStream(t.Context(), current).yieldsTo(deposed) || !r.newStream(t.Context(), deposed).yieldsTo(current) {
			t.Error("the newer term does not decide")
		}
	})
}

// streamTo makes a new stream to leader the current one of r.
func streamTo(t *testing.T, network *virtual.Network, r *Router, leader sup.NodeName) *stream {
	server := openVirtualPort(t, network, leader)
	server.SetLeader(func() (sup.NodeName, string, bool) { return leader, "", true })
	server.OnSync(func(*rpc.SyncConn) { <-t.Context().Done() })
	conn, err := r.peers.Port.DialSync(t.Context(), string(leader), leader)
	if err != nil {
		t.Fatal(err)
	}
	s := r.newStream(t.Context(), candidate{SyncConn: conn})
	r.setStream(s)
	return s
}

func TestA9RedialWaitsWhileRenewalsAreLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		r := newLargeClusterAgent(t, network)
		streamTo(t, network, r, "n1")
		began := time.Now()
		r.leaseEnd.Store(new(began.Add(time.Second)))
		time.AfterFunc(time.Minute, func() { r.leaseEnd.Store(new(began.Add(time.Hour))) })
		r.awaitRedial(t.Context(), "n2", 1)
		if took := time.Since(began); took < time.Minute || took > time.Minute+5*time.Second {
			t.Errorf("the agent dialed after %s, although its renewals were late for a minute", took)
		}
	})
}

func TestA9SilentLeaderIsRedialedLaterThanOneThatExited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		redialAfter := func(exited bool) time.Duration {
			network := virtual.NewNetwork()
			r := newLargeClusterAgent(t, network)
			old := streamTo(t, network, r, "n1")
			var holder sync.WaitGroup
			holder.Go(func() { r.awaitRedial(t.Context(), "n1", 1) })
			time.Sleep(time.Minute)
			old.broken.Store(exited)
			old.Close()
			streamTo(t, network, r, "n2")
			began := time.Now()
			holder.Wait()
			return time.Since(began)
		}
		if exited, silent := redialAfter(true), redialAfter(false); exited > 5*time.Second || silent < 8*time.Second {
			t.Errorf("the agent dialed an exited leader after %s, and a silent one after %s", exited, silent)
		}
	})
}
