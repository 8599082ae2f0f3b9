package ports

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func TestSavedPortsOpenOnlyOnceTheViewHasSettled(t *testing.T) {
	saved := view.New(view.View{Cluster: "c"})
	saved.MergeTable(view.Table{Version: view.TableVersion{Index: 9}, Services: &fsm.Services{Ports: []fsm.Service{{Listen: "127.0.0.1:80"}}}})
	holder := view.New(saved.Load().View)
	p := New(&service.Host{View: holder}, nil).Publish(nil, nil)
	if len(p.table.load().Ports) != 0 {
		t.Error("the node acts on its saved services before any server has answered")
	}
	holder.MergeTable(view.Table{Version: view.TableVersion{Index: 8}, Services: &fsm.Services{}})
	if len(p.table.load().Ports) != 1 {
		t.Error("after an older answer, the node does not act on its saved services")
	}
}

func TestCheckPortsWaitsForClosingListener(t *testing.T) {
	addr := machine.Addr()
	held, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	synctest.Test(t, func(t *testing.T) {
		p := &Publisher{Service: &Service{peers: &peers.Client{Name: "n1", Port: new(rpc.Port)}}}
		p.table.init()
		added := fsm.Services{
			Ports: []fsm.Service{{Listen: sup.ListenAddr(addr), Nodes: []sup.NodeName{"n1"}}},
			Nodes: []fsm.ServiceNode{{Name: "n1", Live: true}},
		}
		if problem := p.CheckPorts(t.Context(), added); problem == nil || !strings.Contains(problem.Errors[0].Message, "in use") {
			t.Errorf("a port that stays in use: got %v", problem)
		}
		time.AfterFunc(portsTimeout/2, func() { held.Close() })
		if problem := p.CheckPorts(t.Context(), added); problem != nil {
			t.Errorf("a port that is closing: got %v", problem)
		}
	})
}

func TestDrainWaitsForOpenRequests(t *testing.T) {
	const limit = 30 * time.Second
	for response, want := range map[time.Duration]time.Duration{0: mux.DrainTimeout, 10 * time.Second: 10*time.Second + mux.DrainTimeout, time.Hour: limit} {
		synctest.Test(t, func(t *testing.T) {
			s := &Service{life: lifetime.New("n1", nil), tunnels: newTunnels(), forwarded: make(chan struct{}, 1), stopAccepting: func() {}}
			s.tunnels.track(func() {})
			client, front := net.Pipe()
			back, server := net.Pipe()
			upstream, _ := s.limited(func() (mux.Upstream, error) { return s.piped(back, nil) })
			go upstream(t.Context(), front) // the client never closes its connection
			go io.Copy(io.Discard, client)
			client.Write([]byte("request"))
			server.Read(make([]byte, 100))
			defer time.AfterFunc(response, func() { server.Write([]byte("response")) }).Stop()

			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			began := time.Now()
			s.Drain(ctx)
			if took := time.Since(began); took.Round(time.Second) != want {
				t.Errorf("with a response after %s, the drain took %s, want %s", response, took, want)
			}
		})
	}
}

func TestAllAddressesMeansThoseThatTheNodeAllows(t *testing.T) {
	for _, c := range []struct{ allow, listen, want string }{
		{"::/128", "[::]:80", "[::]:80"}, {"0.0.0.0/32", "[::]:80", "0.0.0.0:80"},
		{"10.0.0.0/8", "[::]:80", ""}, {"::/128", "0.0.0.0:80", ""}, {"0.0.0.0/32", "[::1]:80", ""},
	} {
		p := Publisher{allow: []netip.Prefix{netip.MustParsePrefix(c.allow)}}
		if addr, ok := p.allowed(sup.ListenAddr(c.listen)); ok != (c.want != "") || ok && addr.String() != c.want {
			t.Errorf("%+v: got %s, %t", c, addr, ok)
		}
	}
}
