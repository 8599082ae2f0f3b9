package mux

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

// listenWithOneSlot serves a listener whose target greets and then ignores its clients. If stuck is
// set, the first client waits for the target forever.
func listenWithOneSlot(t *testing.T, stuck bool) (dial func() *net.TCPConn, connecting chan struct{}) {
	l := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	connecting = make(chan struct{}, 2)
	f := Listener{Slots: NewBudget(1).NewShare(), Timeout: time.Hour, Report: func(err error) { t.Error(err) },
		Connect: func(ctx context.Context, _ net.Conn) (Upstream, error) {
			connecting <- struct{}{}
			if stuck {
				stuck = false
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return func(ctx context.Context, client net.Conn) {
				near, far := net.Pipe()
				defer far.Close()
				client.Write([]byte("!"))
				Pipe(ctx, client, near)
			}, nil
		}}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() { f.Serve(t.Context(), t.Context(), l) })
	return func() *net.TCPConn {
		conn := must(net.Dial("tcp", l.Addr().String())).(*net.TCPConn)
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(30 * time.Second))
		return conn
	}, connecting
}

func TestClientThatIsGoneFreesItsSlot(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	for name, c := range map[string]struct {
		stuck bool
		leave func(*net.TCPConn)
	}{
		"reset while waiting":           {true, func(c *net.TCPConn) { Reset(c) }},
		"closed while waiting":          {true, func(c *net.TCPConn) { c.Close() }},
		"closed, but target stays open": {false, func(c *net.TCPConn) { c.Read(make([]byte, 1)); c.Close() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dial, connecting := listenWithOneSlot(t, c.stuck)
			first := dial()
			<-connecting
			c.leave(first)
			if _, err := dial().Read(make([]byte, 1)); err != nil {
				t.Errorf("the next client got %v", err)
			}
		})
	}
}

func TestResetAfterEOFEndsTheConnectionAtTheServer(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	near, far := net.Pipe()
	target, ignored := net.Pipe()
	defer ignored.Close()
	ended := make(chan struct{})
	var server sync.WaitGroup
	defer server.Wait()
	server.Go(func() {
		Serve(t.Context(), far, func(context.Context, func(any) error) (Upstream, *Refusal) {
			return func(ctx context.Context, client net.Conn) {
				Pipe(ctx, client, target)
				close(ended)
			}, nil
		})
	})
	client := NewClient(t.Context(), func(context.Context, string) (io.ReadWriteCloser, error) { return near, nil })
	defer client.Close()
	s := must(client.Open(t.Context(), "", nil)).(stream)
	s.Write([]byte("request"))
	io.ReadFull(ignored, make([]byte, 7))
	s.CloseWrite()
	Reset(s)
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Error("the server still holds the connection")
	}
}

// However the bytes of a carrier are split, the watcher reaches the same state.
func FuzzResetWatcher(f *testing.F) {
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2, 8, 8, 0, 1, 0, 8, 0, 0, 0, 1, 0, 0, 0, 0}, uint8(5))
	f.Fuzz(func(t *testing.T, data []byte, step uint8) {
		var whole, split resetWatcher
		whole.streams.Store(uint32(1), func() {})
		split.streams.Store(uint32(1), func() {})
		whole.scan(data)
		for len(data) > 0 {
			n := min(len(data), int(step)+1)
			split.scan(data[:n])
			data = data[n:]
		}
		_, a := whole.streams.Load(uint32(1))
		_, b := split.streams.Load(uint32(1))
		if a != b || whole.filled != split.filled || whole.payload != split.payload {
			t.Errorf("got %v, %d, %d in one piece and %v, %d, %d in several", a, whole.filled, whole.payload, b, split.filled, split.payload)
		}
	})
}
