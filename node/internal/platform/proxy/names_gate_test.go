package proxy

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
)

func TestGateKeepsItsConnectionForTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var budget mux.Budget
		budget.Set(1, 1)
		var accepted []net.Conn
		open, closed := netip.MustParseAddrPort("240.0.0.1:1"), netip.MustParseAddrPort("240.0.0.1:2")
		stop, retire := context.WithCancel(t.Context())
		g := &gate{listener: &listener{stop: stop, account: &account{slots: budget.NewShare()}}}
		g.connect = func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
			if to == closed {
				<-ctx.Done()
				return nil, errNoReplica
			}
			near, far := net.Pipe()
			accepted = append(accepted, far)
			return near, nil
		}
		if g.admit(closed) || !g.admit(open) {
			t.Fatal("exactly the clients of the open port must be admitted")
		}
		conn, err := g.claim(t.Context(), open)
		if g.admit(open); err != nil || len(accepted) != 2 {
			t.Fatalf("two clients caused %d connections: %v", len(accepted), err)
		}
		if _, err := accepted[1].Read(nil); err != io.EOF {
			t.Errorf("the connection of a client that gave up ended with %v", err)
		}
		time.AfterFunc(time.Second, retire)
		if !g.admit(closed) {
			t.Error("a client was refused instead of waiting for the next proxy")
		}
		if err := conn.SetDeadline(time.Time{}); err != nil {
			t.Errorf("a claimed connection expired: %v", err)
		}
	})
}
