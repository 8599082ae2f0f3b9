package rpc_test

import (
	"context"
	"net"
	"runtime"
	"testing"

	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// asOtherUser calls open on a thread whose sockets belong to user 4242.
func asOtherUser[T any](open func() (T, error)) (T, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, _ := unix.SetfsuidRetUid(4242)
	defer unix.Setfsuid(before)
	return open()
}

func TestPlainTextIsOnlyForRootAndTheOwnUser(t *testing.T) {
	machine.NeedOtherUsers(t)
	if !localpeer.Supported() {
		t.Skip("needs sock_diag")
	}
	l, err := asOtherUser(func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	expect.NoError(t, err)
	stranger := open(t, rpc.Config{Node: "x", Listener: l, Insecure: true, Dial: func(_ context.Context, network, addr string) (net.Conn, error) {
		return asOtherUser(func() (net.Conn, error) { return net.Dial(network, addr) })
	}})
	closed, insecure := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2", Insecure: true})
	for _, p := range []*rpc.Port{stranger, closed, insecure} {
		echo(p)
	}
	expect.Error(t, stranger.Call(t.Context(), closed.Addr().String(), "n1", "echo", "", nil), "user 4242", "rpc.insecure")
	expect.Error(t, closed.Call(t.Context(), l.Addr().String(), "x", "echo", "", nil), "user 4242", "rpc.insecure")
	mustEcho(t, stranger, insecure)
	mustEcho(t, insecure, stranger)
	mustEcho(t, insecure, closed)
}
