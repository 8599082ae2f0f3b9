package inplace

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"
)

func listen(t *testing.T, g *Gate) Socket {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := g.Add("web", l.(Socket))
	t.Cleanup(func() { s.Close() })
	return s
}

// serve answers with name, after calling before.
func serve(g *Gate, l net.Listener, name string, before func()) {
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		before()
		io.WriteString(w, name)
	})}
	g.Watch(&server)
	go server.Serve(l)
}

// request sends a request on a new connection, and returns a function that waits for the body.
func request(t *testing.T, l net.Listener) (answer func() string) {
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	return func() string {
		defer conn.Close()
		text, _ := io.ReadAll(conn)
		return string(text[max(0, len(text)-3):])
	}
}

func TestPauseWaitsForRequestsAndQueuesConnections(t *testing.T) {
	var old, next Gate
	l := listen(t, &old)
	entered, finished := make(chan struct{}), false
	serve(&old, l, "old", func() {
		close(entered)
		<-old.Pausing()
		finished = true
	})
	first := request(t, l)
	<-entered
	old.Pause(t.Context())
	if !finished || first() != "old" {
		t.Error("Pause did not wait for the request")
	}

	second, h := request(t, l), &Handover{}
	defer h.Close()
	old.Save(h)
	l.Close()
	taken, err := h.TakeListener("web")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	serve(&next, taken, "new", func() {})
	if got := second(); got != "new" {
		t.Errorf("the queued connection got %q", got)
	}
}

func TestResumeServesQueuedConnections(t *testing.T) {
	var g Gate
	l := listen(t, &g)
	serve(&g, l, "old", func() {})
	for range 3 {
		resume := g.Pause(t.Context())
		answer := request(t, l)
		resume()
		if got := answer(); got != "old" {
			t.Errorf("got %q", got)
		}
	}
}

func TestPauseEndsKeepAlive(t *testing.T) {
	var g Gate
	l := listen(t, &g)
	serve(&g, l, "old", func() {})
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answers := bufio.NewReader(conn)
	for _, paused := range []bool{false, true} {
		if paused {
			g.Pause(t.Context())
		}
		io.WriteString(conn, "HEAD / HTTP/1.1\r\nHost: web\r\n\r\n")
		if answer, err := http.ReadResponse(answers, &http.Request{Method: http.MethodHead}); err != nil || answer.Close != paused {
			t.Fatalf("with paused=%v, got %+v, %v", paused, answer, err)
		}
	}
}

func TestOwnersDeadlineSurvivesAPause(t *testing.T) {
	var g Gate
	l := listen(t, &g)
	resume := g.Pause(context.Background())
	l.SetDeadline(time.Now().Add(time.Millisecond))
	resume()
	if _, err := l.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}
