package mux

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// link is a client and a server in fake time, joined by a link with a deep queue. The server's
// streams are piped to target.
type link struct {
	*Client[string]
	target chan net.Conn
	silent atomic.Bool
}

func newLink(t *testing.T, bytesPerSecond int) *link {
	l := &link{target: make(chan net.Conn, 1)}
	var all sync.WaitGroup
	transmit := func(to, from net.Conn) {
		queue := make(chan []byte, 1000)
		all.Go(func() {
			defer close(queue)
			for {
				packet := make([]byte, 1400)
				n, err := from.Read(packet)
				if err != nil {
					return
				}
				queue <- packet[:n]
			}
		})
		all.Go(func() {
			defer to.Close()
			for packet := range queue {
				time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(bytesPerSecond))
				if !l.silent.Load() {
					to.Write(packet)
				}
			}
		})
	}
	l.Client = NewClient(t.Context(), func(context.Context, string) (io.ReadWriteCloser, error) {
		near, a := net.Pipe()
		b, far := net.Pipe()
		transmit(a, b)
		transmit(b, a)
		all.Go(func() {
			Serve(t.Context(), far, func(context.Context, func(any) error) (Upstream, *Refusal) {
				return func(ctx context.Context, client net.Conn) { l.target <- client; <-ctx.Done() }, nil
			})
		})
		return near, nil
	})
	t.Cleanup(func() {
		l.Close()
		all.Wait()
	})
	return l
}

func (l *link) open(t *testing.T) (client, server stream) {
	return must(l.Open(t.Context(), "", nil)).(stream), (<-l.target).(stream)
}

func expect(t *testing.T, r io.Reader, size int) {
	t.Helper()
	if n, err := io.Copy(io.Discard, r); err != nil || n != int64(size) {
		t.Errorf("received %d of %d bytes, error %v", n, size, err)
	}
}

func send(s stream, size int) {
	s.Write(make([]byte, size))
	s.CloseWrite()
}

func TestSlowLinkLosesNoData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		client, server := newLink(t, 8000).open(t)
		go send(server, size)
		expect(t, client, size)
		go send(client, size)
		expect(t, server, size)
	})
}

func TestSilentPeerIsDetected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink(t, 1<<20)
		client, _ := l.open(t)
		time.Sleep(time.Minute + time.Second)
		l.silent.Store(true)
		began := time.Now()
		if _, err := io.ReadAll(client); err == nil || time.Since(began) < 4*time.Second || time.Since(began) > 8*time.Second {
			t.Errorf("got error %v after %s", err, time.Since(began))
		}
	})
}

func TestFlushWaitsForQueuedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 200 << 10
		l := newLink(t, 8000)
		client, server := l.open(t)
		send(client, size)
		client.Close()
		l.Flush(t.Context())
		l.silent.Store(true)
		expect(t, server, size)
	})
}

func TestSlowReaderGetsCompleteDataAfterCarrierCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 200 << 10
		l := newLink(t, 1<<20)
		client, server := l.open(t)
		reader, conn := net.Pipe()
		go Pipe(t.Context(), conn, client)
		send(server, size)
		time.Sleep(time.Second)
		l.Close()
		time.Sleep(time.Minute)
		expect(t, reader, size)
	})
}

func TestCarrierClosesOnlyWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := newLink(t, 1<<20).open(t)
		client.CloseWrite()
		send(server, 100)
		time.Sleep(5 * idleTimeout)
		if client.Session().IsClosed() {
			t.Error("the carrier closed under a connection with unread data")
		}
		client.Close()
		time.Sleep(3 * idleTimeout)
		if !client.Session().IsClosed() {
			t.Error("the idle carrier is still open")
		}
	})
}

func TestStalledConnectionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Int64
		for range maxStalled + 10 {
			conn, _ := net.Pipe()
			defer conn.Close()
			go func() {
				if write(conn, []byte{0}) != nil {
					failed.Add(1)
				}
			}()
		}
		time.Sleep(time.Hour)
		if n := failed.Load(); n != 10 {
			t.Errorf("%d writes failed, want the 10 beyond the limit", n)
		}
	})
}

func TestWindowGrowthIsBounded(t *testing.T) {
	a, b := new(window), new(window)
	if a.ReserveMemory(maxWindowGrowth, 128) != nil || b.ReserveMemory(1, 128) == nil || b.ReserveMemory(1, 255) != nil {
		t.Error("only growth beyond the limit must be refused")
	}
	a.Done()
	if n := windowGrowth.Load(); n != 0 {
		t.Errorf("%d bytes are still reserved", n)
	}
}

func TestRace(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		takes  []time.Duration // negative: fails at once
		winner int
		after  time.Duration
	}{
		"healthy":     {[]time.Duration{0, 0}, 0, 0},
		"silent":      {[]time.Duration{never, 0}, 1, time.Second},
		"refused":     {[]time.Duration{-1, 0}, 1, 0},
		"slow, alone": {[]time.Duration{3 * time.Second, -1, never}, 0, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			winner, upstream := Race(t.Context(), len(c.takes), time.Second, func(ctx context.Context, i int, _ func()) Upstream {
				select {
				case <-time.After(c.takes[i]):
					if c.takes[i] >= 0 {
						return func(context.Context, net.Conn) {}
					}
				case <-ctx.Done():
				}
				return nil
			})
			if upstream == nil || winner != c.winner || time.Since(began) != c.after {
				t.Errorf("%s: attempt %d won after %s, want %d after %s", name, winner, time.Since(began), c.winner, c.after)
			}
		})
	}
}

func TestStoppedListenerFinishesOpenConnections(t *testing.T) {
	r := newRig(t)
	l := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	f := Listener{Slots: NewBudget(1).NewShare(), Timeout: time.Minute, Report: func(err error) { t.Error(err) },
		Connect: func(ctx context.Context, _ net.Conn) (Upstream, error) {
			conn, err := r.Open(ctx, "", nil)
			return func(ctx context.Context, client net.Conn) { Pipe(ctx, client, conn) }, err
		}}
	stopped, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { f.Serve(t.Context(), stopped, l) })
	client := must(net.Dial("tcp", l.Addr().String()))
	defer client.Close()
	server := must(r.target.Accept())
	stop()
	for must(l.SyscallConn()).Control(func(uintptr) {}) == nil { // until it is closed
		time.Sleep(time.Millisecond)
	}
	server.Write([]byte("response"))
	server.Close()
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, []byte("response")) {
		t.Errorf("got %q, error %v", got, err)
	}
}

func TestListenerServesFromReserveWhileOthersAreFlooded(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	budget := new(Budget)
	budget.Set(1, 1)
	for flooded := budget.NewShare(); flooded.Take() != nil; {
	}
	f := Listener{Slots: budget.NewShare(), Timeout: time.Minute, Report: func(err error) { t.Error(err) },
		Connect: func(context.Context, net.Conn) (Upstream, error) {
			return func(_ context.Context, client net.Conn) { client.Write([]byte("response")); client.Close() }, nil
		}}
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() { f.Serve(ctx, ctx, l) })
	for range 3 {
		client := must(net.Dial("tcp", l.Addr().String()))
		defer client.Close()
		client.SetDeadline(time.Now().Add(time.Minute))
		if got, err := io.ReadAll(client); err != nil || string(got) != "response" {
			t.Fatalf("got %q, error %v", got, err)
		}
	}
}
