package guardian

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestRouteOfConnectionLeadsToTheCommand(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, port := newRig(t), machine.Base(1)+1
	s := r.serve("0.0.0.0", port, "")
	var route *Route
	await.True(t, "a route that has not expired", func() bool {
		conn, err := r.Dial(t.Context(), s.Key, s.Inc, port)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		route = r.RouteOf(t.Context(), s.Key, s.Inc, conn.(*trackedConn).TCPConn)
		return route != nil
	})
	conn, err := route.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if text, err := io.ReadAll(conn); string(text) != string(s.Key.Child) || route.Valid > routeTTL {
		t.Errorf("the route %+v reached %q (%v)", route, text, err)
	}
}

func TestPrivateRouteEntersOnlyItsNetwork(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var network unix.Stat_t
	if err := unix.Stat("/proc/self/ns/net", &network); err != nil {
		t.Fatal(err)
	}
	route := Route{To: l.Addr().(*net.TCPAddr).AddrPort(), Init: os.Getpid(), Network: network.Ino + 1}
	if _, err := route.Dial(t.Context()); !errors.Is(err, podman.ErrNotRunning) {
		t.Errorf("a process in another network: %v", err)
	}
	route.Network = network.Ino
	conn, err := route.Dial(t.Context())
	if errors.Is(err, unix.EPERM) {
		t.Skip("needs CAP_SYS_ADMIN for setns")
	} else if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
