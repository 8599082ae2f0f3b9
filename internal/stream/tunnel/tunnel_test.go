package tunnel

import (
	"bytes"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pair returns both ends of a TCP connection.
func pair(t *testing.T) (a, b *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	there, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	here, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close(); there.Close() })
	return there.(*net.TCPConn), here.(*net.TCPConn)
}

// newTunnel returns a client and a server joined by a two-hop tunnel, and a way to break it.
func newTunnel(t *testing.T) (client, server *net.TCPConn, cut func(), ends chan error) {
	client, near := pair(t)
	far, server := pair(t)
	a, b := pair(t)
	c, d := pair(t)
	ends = make(chan error, 2)
	go func() { ends <- Carry(near, a) }()
	go Join(b, c)
	go func() { ends <- Carry(far, d) }()
	return client, server, func() { b.Close() }, ends
}

// A request that half-closes before its response starts arrives intact, as does the response. Neither
// side reads ahead.
func TestHalfClose(t *testing.T) {
	client, server, _, ends := newTunnel(t)
	request, answer := bytes.Repeat([]byte("question "), 1<<18), bytes.Repeat([]byte("answer "), 1<<18)
	go func() {
		client.Write(request)
		client.CloseWrite()
	}()
	got, err := io.ReadAll(server)
	if err != nil || !bytes.Equal(got, request) {
		t.Fatalf("%d bytes of %d arrive: %v", len(got), len(request), err)
	}
	go func() {
		server.Write(answer)
		server.Close()
	}()
	if got, err = io.ReadAll(client); err != nil || !bytes.Equal(got, answer) {
		t.Fatalf("%d bytes of %d come back: %v", len(got), len(answer), err)
	}
	for range 2 {
		if err := <-ends; err != nil {
			t.Errorf("clean close: %v", err)
		}
	}
}

// A broken tunnel must not look like EOF, or a reader would mistake partial data for all of it.
func TestFailureIsNotEOF(t *testing.T) {
	client, server, cut, ends := newTunnel(t)
	server.Write([]byte("a part"))
	b := make([]byte, 6)
	if _, err := io.ReadFull(client, b); err != nil {
		t.Fatal(err)
	}
	cut()
	for _, c := range []net.Conn{client, server} {
		if _, err := c.Read(b); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("after a break: %v, want a reset", err)
		}
	}
	for range 2 {
		if err := <-ends; err == nil {
			t.Error("a broken tunnel was reported as a clean close")
		}
	}
}

// A peer that disappears silently times out; an idle peer does not.
func TestSilentPeerTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, near := net.Pipe()
		far, server := net.Pipe()
		a, b := net.Pipe()
		ends := make(chan error, 2)
		go func() { ends <- Carry(near, a) }()
		go func() { ends <- Carry(far, b) }()
		time.Sleep(time.Hour)
		go client.Write([]byte("x"))
		if _, err := io.ReadFull(server, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		client.Close()
		server.Close()
		<-ends
		<-ends

		client, near = net.Pipe()
		a, b = net.Pipe()
		go io.Copy(io.Discard, b)
		began := time.Now()
		if err := Carry(near, a); !errors.Is(err, errSilent) || time.Since(began) != silence {
			t.Errorf("a silent peer: %v after %s", err, time.Since(began))
		}
		client.Close()
		b.Close()
	})
}

// A half-close is acknowledged, however long the other direction stays open.
func TestResponseEndsBeforeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, near := net.Pipe()
		far, server := net.Pipe()
		a, b := net.Pipe()
		ends := make(chan error, 2)
		go func() { ends <- Carry(halfCloser{near}, a) }()
		go func() { ends <- Carry(ended{far}, b) }() // the server sends nothing
		request := bytes.Repeat([]byte("x"), 10*chunk)
		go func() {
			client.Write(request)
			client.Close()
		}()
		got := make([]byte, 0, len(request))
		for part := make([]byte, chunk); len(got) < len(request); time.Sleep(2 * silence) {
			n, err := server.Read(part)
			if err != nil {
				t.Fatalf("after %d bytes: %v", len(got), err)
			}
			got = append(got, part[:n]...)
		}
		for range 2 {
			if err := <-ends; err != nil {
				t.Error(err)
			}
		}
	})
}

// halfCloser is a connection that supports half-close.
type halfCloser struct{ net.Conn }

func (halfCloser) CloseWrite() error { return nil }

// ended is a connection whose peer closed without sending anything.
type ended struct{ net.Conn }

func (ended) CloseWrite() error        { return nil }
func (ended) Read([]byte) (int, error) { return 0, io.EOF }

// Any carrier input terminates, and the connection receives only bytes from that input.
func FuzzCarrier(f *testing.F) {
	f.Add([]byte{0, 0, 0, 2, 'h', 'i', 0xFF, 0xFF, 0xFF, 0xFE})
	f.Add([]byte{0xFF, 0xFF, 0, 1, 'x'})
	f.Add([]byte{0x80, 1, 'x'})
	f.Add([]byte{0, 9, 'x'})
	f.Fuzz(func(t *testing.T, said []byte) {
		client, near := net.Pipe()
		heard := make(chan []byte)
		go func() {
			b, _ := io.ReadAll(client)
			heard <- b
		}()
		_ = Carry(near, script{bytes.NewReader(said)})
		if b := <-heard; len(b) > len(said) || !bytes.Contains(said, b[:min(len(b), 1)]) {
			t.Errorf("%q of %q", b, said)
		}
	})
}

// script is a carrier that returns fixed data and then EOF.
type script struct{ io.Reader }

func (script) Write(b []byte) (int, error) { return len(b), nil }
func (script) Close() error                { return nil }
