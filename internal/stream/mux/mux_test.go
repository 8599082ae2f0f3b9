package mux

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a client and a server whose target is a TCP listener.
type rig struct {
	*Client[string]
	t        *testing.T
	target   net.Listener
	refusal  atomic.Pointer[Refusal]
	carriers chan net.Conn
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, target: must(net.Listen("tcp", "127.0.0.1:0")), carriers: make(chan net.Conn, 8)}
	dial := func(context.Context, func(any) error) (Upstream, *Refusal) {
		if refusal := r.refusal.Load(); refusal != nil {
			return nil, refusal
		}
		conn := must(net.Dial("tcp", r.target.Addr().String()))
		return func(ctx context.Context, client net.Conn) { Pipe(ctx, client, conn) }, nil
	}
	var servers sync.WaitGroup
	r.Client = NewClient(t.Context(), func(ctx context.Context, _ string) (io.ReadWriteCloser, error) {
		near, far := net.Pipe()
		r.carriers <- far
		servers.Go(func() { Serve(ctx, far, dial) })
		return near, nil
	})
	t.Cleanup(func() {
		r.Close()
		servers.Wait()
		r.target.Close()
	})
	return r
}

func (r *rig) open() (client stream, server net.Conn) {
	client = must(r.Open(r.t.Context(), "", nil)).(stream)
	server = must(r.target.Accept())
	r.t.Cleanup(func() { server.Close() })
	return client, server
}

// exchange sends a request that ends with a half-close, and expects it back.
func exchange(t *testing.T, client stream, server net.Conn) {
	t.Helper()
	sent := make([]byte, 3<<20)
	rand.Read(sent)
	var peer sync.WaitGroup
	defer peer.Wait()
	peer.Go(func() {
		server.Write(must(io.ReadAll(server)))
		server.Close()
	})
	must(client.Write(sent))
	client.CloseWrite()
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("received %d of %d bytes, error %v", len(got), len(sent), err)
	}
}

func TestStalledConnectionDoesNotBlockItsCarrier(t *testing.T) {
	r := newRig(t)
	stalled, _ := r.open()
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stalled.Reset()
	writer.Go(func() { io.Copy(stalled, rand.Reader) })
	for range 5 {
		client, server := r.open()
		exchange(t, client, server)
	}
	if n := len(r.carriers); n != 1 {
		t.Errorf("used %d carriers, want 1", n)
	}
}

func TestFailureIsNotReportedAsEOF(t *testing.T) {
	r := newRig(t)
	client, server := r.open()
	Reset(server)
	if _, err := io.ReadAll(client); err == nil {
		t.Error("the client saw EOF after the server reset the connection")
	}
	client, server = r.open()
	(<-r.carriers).Close()
	for _, conn := range []net.Conn{client, server} {
		if _, err := io.ReadAll(conn); err == nil {
			t.Errorf("%T saw EOF after the carrier failed", conn)
		}
	}
}

func TestRefusalLeavesConnectionsOpen(t *testing.T) {
	r := newRig(t)
	client, server := r.open()
	want := Refusal{"busy", "too many connections"}
	r.refusal.Store(&want)
	for range 2 * MaxPending {
		_, err := r.Open(t.Context(), "", nil)
		if got, ok := errors.AsType[*Refusal](err); !ok || *got != want {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	exchange(t, client, server)
	if n := len(r.carriers); n != 1 {
		t.Errorf("used %d carriers, want 1", n)
	}
}

func FuzzReadStatus(f *testing.F) {
	f.Add([]byte("\x00\x04null"))
	f.Add([]byte("\x00\x00data"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if accepted := readStatus(bytes.NewReader(b)) == nil; accepted != bytes.HasPrefix(b, []byte{0, 0}) {
			t.Errorf("status %q: accepted is %t", b, accepted)
		}
	})
}
