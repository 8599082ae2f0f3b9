package ports

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestCarriersShareTheConnectionLimit(t *testing.T) {
	s := &Service{peers: &peers.Client{Name: "n1"}, log: hclog.NewNullLogger(), tunnels: newTunnels(), forwarded: make(chan struct{}, 2)}
	var servers sync.WaitGroup
	defer servers.Wait()
	client := mux.NewClient(t.Context(), func(ctx context.Context, target string) (io.ReadWriteCloser, error) {
		near, far := net.Pipe()
		servers.Go(func() {
			s.serveCarrier(ctx, far, func(context.Context, func(any) error) (mux.Upstream, error) {
				if target == "down" {
					return nil, &sup.Problem{Code: sup.CodeNotListening}
				}
				return func(_ context.Context, c net.Conn) { io.Copy(io.Discard, c) }, nil
			})
		})
		return near, nil
	})
	defer client.Close()
	open := func(target string, want sup.Code) net.Conn {
		t.Helper()
		conn, err := client.Open(t.Context(), target, nil)
		if r, refused := errors.AsType[*mux.Refusal](err); !(err == nil && want == "" || refused && sup.Code(r.Code) == want) {
			t.Fatalf("connect to %s: got %#v, want code %q", target, err, want)
		}
		return conn
	}
	for range 3 {
		open("down", sup.CodeNotListening)
	}
	first := open("a", "")
	open("b", "")
	open("c", sup.CodeBusy)
	first.Close()
	await.True(t, "the closed connection frees its place", func() bool { return len(s.forwarded) == 1 })
	open("c", "")
	client.Close()
	await.True(t, "lost carriers free their places", func() bool { return len(s.forwarded) == 0 })
}
