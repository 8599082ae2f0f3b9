package guardian

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/container/privatenet"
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

func TestRemoteClientDoesNotComeFromLoopback(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, hosts := newRig(t), []string{"127.0.0.1", "0.0.0.0"}
	if hasIPv6() {
		hosts = append(hosts, "::")
	}
	for _, host := range hosts {
		port := machine.Base(1) + 1
		s := r.serve(host, port, "")
		for client, isLocal := range map[string]bool{"127.0.0.1": true, "::1": true, "192.0.2.1": false, "fe80::1": false} {
			conn, err := r.DialService(privatenet.WithClient(t.Context(), netip.MustParseAddr(client)), s.Key, s.Inc, port)
			if err != nil && !isLocal && strings.Contains(err.Error(), "no other address") {
				continue // this host has only loopback addresses
			} else if err != nil {
				t.Fatal(err)
			}
			if from := conn.LocalAddr().(*net.TCPAddr).IP; from.IsLoopback() != isLocal {
				t.Errorf("a command on %s sees the client %s as %s", host, client, from)
			}
			conn.Close()
		}
	}
}
