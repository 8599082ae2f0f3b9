package daemon

import (
	"net"
	"runtime"
	"testing"

	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func TestTakeoverCutsNoTunnel(t *testing.T) {
	machine.NeedOtherUsers(t)
	if !localpeer.Supported() {
		t.Skip("needs sock_diag")
	}
	port, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	defer port.Close()
	n := node.Config{Name: "n1", RPC: node.RPCConfig{Listen: port.Addr().String()}}
	expect.NoError(t, checkLinks(n))

	runtime.LockOSThread() // until the test ends, so that no other goroutine gets the thread's user
	expect.NoError(t, unix.Setfsuid(4242))
	incoming, err := net.Dial("tcp", n.RPC.Listen)
	expect.NoError(t, err)
	outgoing, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	defer outgoing.Close()

	expect.Error(t, checkLinks(n), "with a process of user 4242", "rpc.insecure: true")
	incoming.Close()
	expect.NoError(t, checkLinks(n))
	n.Servers = []node.Server{{Name: "n2", Addr: outgoing.Addr().String()}}
	expect.Error(t, checkLinks(n), "user 4242", n.Servers[0].Addr)
	n.RPC.Insecure = true
	expect.NoError(t, checkLinks(n))
}
