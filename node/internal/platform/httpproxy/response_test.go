package httpproxy

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestWebSocketOfARemovedRouteIsClosedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, replica := net.Pipe()
		p, began := New(&rig{}), time.Now()
		p.streams[&response{exchange: &exchange{}, conn: conn, webSocket: true}] = true
		p.Retain(func(any) bool { return false })
		io.Copy(io.Discard, replica)
		if got := time.Since(began); got != webSocketLinger {
			t.Errorf("it was closed after %s", got)
		}
	})
}
