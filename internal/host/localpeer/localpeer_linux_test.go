package localpeer

import (
	"errors"
	"net"
	"runtime"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

const other = 4242

// as calls open on a thread whose sockets belong to a user.
func as(uid int, open func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, _ := unix.SetfsuidRetUid(uid)
	defer unix.Setfsuid(before)
	open()
}

func TestPeersAreKnownByTheirUsers(t *testing.T) {
	if !Supported() {
		t.Skip("needs sock_diag")
	}
	machine.NeedOtherUsers(t)
	for listen, host := range map[string]string{"127.0.0.1:0": "127.0.0.1", ":0": "127.0.0.1", "[::1]:0": "::1"} {
		t.Run(listen, func(t *testing.T) {
			l, err := net.Listen("tcp", listen)
			if err != nil {
				t.Skipf("needs the address: %v", err)
			}
			defer l.Close()
			at := &net.TCPAddr{IP: net.ParseIP(host), Port: l.Addr().(*net.TCPAddr).Port}
			connect := func(uid int) (client *net.TCPConn, accepted net.Conn) {
				as(uid, func() { client, err = net.DialTCP("tcp", nil, at) })
				expect.NoError(t, err)
				accepted, err = l.Accept()
				expect.NoError(t, err)
				t.Cleanup(func() { client.Close(); accepted.Close() })
				return client, accepted
			}
			own, c := connect(0)
			expect.NoError(t, own.CloseWrite())
			expect.NoError(t, CheckClient(c.LocalAddr(), c.RemoteAddr()))
			expect.NoError(t, CheckListener(at))

			stranger, c := connect(other)
			expect.Error(t, CheckClient(c.LocalAddr(), c.RemoteAddr()), "user 4242")
			expect.NoError(t, CheckClient(c.LocalAddr(), c.RemoteAddr(), other))
			if listen != ":0" { // a node port without TLS has a loopback address
				expect.Error(t, CheckClients(at), "user 4242")
			}
			stranger.Close()
			expect.Error(t, CheckClient(c.LocalAddr(), c.RemoteAddr()), "closed its socket")
			expect.NoError(t, CheckClients(at))

			// The kernel answers with a listener if there is no such connection.
			expect.Error(t, CheckClient(c.RemoteAddr().(*net.TCPAddr), &net.TCPAddr{IP: at.IP, Port: 1}), "closed its socket")
			expect.Error(t, CheckClient(&net.TCPAddr{IP: at.IP, Port: 1}, at), "closed its socket")
		})
	}
	var l net.Listener
	var err error
	as(other, func() { l, err = net.Listen("tcp", "127.0.0.1:0") })
	expect.NoError(t, err)
	defer l.Close()
	expect.Error(t, CheckListener(l.Addr().(*net.TCPAddr)), "user 4242")
}

func TestClientThatIsBoundToTheLoopbackInterface(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialer := net.Dialer{Control: func(_, _ string, socket syscall.RawConn) (err error) {
		controlErr := socket.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), "lo") })
		return errors.Join(controlErr, err)
	}}
	client, err := dialer.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Skipf("cannot bind a socket to an interface: %v", err)
	}
	defer client.Close()
	if err := CheckClient(listener.Addr(), client.LocalAddr()); err != nil {
		t.Errorf("CheckClient of this process's own socket = %v, want nil", err)
	}
}
