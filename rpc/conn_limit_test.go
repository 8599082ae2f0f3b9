package rpc_test

import (
	"net"
	"testing"

	"github.com/supnode/supnode/rpc"
)

// Silent connections cannot lock other nodes out.
func TestPendingHandshakesAreEvicted(t *testing.T) {
	p := open(t, rpc.Config{Node: "n1"})
	rpc.LimitConnections(p, 64, 8)
	echo(p)
	var silent []net.Conn
	for range 40 {
		c, err := net.Dial("tcp", p.Advertise())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		silent = append(silent, c)
	}
	if _, err := silent[0].Read(make([]byte, 1)); err == nil { // evicted
		t.Error("a silent connection was answered")
	}
	mustEcho(t, open(t, rpc.Config{Node: "n2"}), p)
}
