package guardian

import (
	"io"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestRouteOfConnectionLeadsToTheCommand(t *testing.T) {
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
