package rpc_test

import (
	"io"
	"net"
	"testing"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// A tunnel is a dedicated connection identified by its ticket. Many tunnels do not crowd out a node's
// other connections.
func TestTunnelCarriesData(t *testing.T) {
	a, b := open(t, rpc.Config{Node: "a"}), open(t, rpc.Config{Node: "b"})
	if _, err := a.DialTunnel(t.Context(), b.Advertise(), "b", "t"); err == nil {
		t.Error("a tunnel opened although no handler serves tunnels")
	}
	echo(b)
	b.OnTunnel(func(from sup.NodeName, ticket string, c net.Conn) {
		io.WriteString(c, string(from)+" "+ticket+" ")
		io.Copy(c, c)
	})
	for range 200 {
		c, err := a.DialTunnel(t.Context(), b.Advertise(), "b", "t1")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, "hello")
		got := make([]byte, len("a t1 hello"))
		if _, err := io.ReadFull(c, got); string(got) != "a t1 hello" || err != nil {
			t.Fatalf("%q %v", got, err)
		}
	}
	mustEcho(t, a, b)
}
