package selfconn

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

func TestDialReachesOnlyTheListener(t *testing.T) {
	l := Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1})
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = io.WriteString(c, c.RemoteAddr().String())
			c.Close()
		}
	}()
	c, err := l.Dial(t.Context(), "tcp", "127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := io.ReadAll(c); string(got) != "127.0.0.1:1" {
		t.Errorf("read %q: %v", got, err)
	}
	if _, err := l.Dial(t.Context(), "tcp", "127.0.0.1:2"); !errors.Is(err, syscall.ENETUNREACH) {
		t.Errorf("another address: %v", err)
	}
	l.Close()
	if _, err := l.Dial(t.Context(), "tcp", "127.0.0.1:1"); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
