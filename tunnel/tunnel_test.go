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

// pair is a TCP connection, by both ends.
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

// through is a client and a server with a tunnel of two parts between them, and what breaks the tunnel.
func through(t *testing.T) (client, server *net.TCPConn, cut func(), ends chan error) {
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

// A request that ends before its answer begins arrives whole, and so does the answer; nobody reads more than is asked for.
func TestHalfClose(t *testing.T) {
	client, server, _, ends := through(t)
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
			t.Errorf("an end that both have seen: %v", err)
		}
	}
}

// A break is no end: who has read a part would take it for the whole.
func TestFailureIsNotEOF(t *testing.T) {
	client, server, cut, ends := through(t)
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
			t.Error("a break is taken for an end")
		}
	}
}

// A peer that is gone without a word is given up; one that has nothing to say is not.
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

// Whoever has said its last hears that it was seen, however long the other one's words take.
func TestResponseEndsBeforeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, near := net.Pipe()
		far, server := net.Pipe()
		a, b := net.Pipe()
		ends := make(chan error, 2)
		go func() { ends <- Carry(halved{near}, a) }()
		go func() { ends <- Carry(ended{far}, b) }() // the server says nothing at all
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

// halved is a connection of which one direction can end.
type halved struct{ net.Conn }

func (halved) CloseWrite() error { return nil }

// ended is one whose other side says nothing, and has ended.
type ended struct{ net.Conn }

func (ended) CloseWrite() error        { return nil }
func (ended) Read([]byte) (int, error) { return 0, io.EOF }

// Whatever comes through a carrier ends, and what is written to the connection was in it.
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

// script is a carrier that says something and ends.
type script struct{ io.Reader }

func (script) Write(b []byte) (int, error) { return len(b), nil }
func (script) Close() error                { return nil }
