//go:build linux

package guardian

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// startProbed starts a command whose readiness the test decides at url, with the limits that limit sets.
func (r *rig) startProbed(url string, limit func(*agent.Spawn)) agent.Spawn {
	r.index++
	s := spawnOf(r.session, fmt.Sprint("c", r.index), r.index, Program{Command: "/bin/sleep", Args: []string{"1000"}, Ready: until(sup.Ready{HTTP: url})})
	limit(&s)
	r.Spawn(s)
	return s
}

func TestTimeForReadinessBeginsWhenThePortListens(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, addr := newRig(t), machine.Addr()
	const limit = 200 * time.Millisecond
	migrating := r.startProbed("http://"+addr, func(s *agent.Spawn) {
		s.InitTimeout, s.ListenTimeout = int64(limit), int64(time.Hour)
		s.ReadyFrom = []int{int(netip.MustParseAddrPort(addr).Port())}
	})
	r.waitEnd(r.startProbed("http://"+addr, func(s *agent.Spawn) { s.InitTimeout = int64(3 * limit) }))
	if e, ended := r.endOf(migrating); ended {
		t.Fatalf("a command that has yet to listen was killed: %+v", e)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.NotFoundHandler()}}
	server.Start()
	defer server.Close()
	if e := r.waitEnd(migrating); !strings.Contains(e.Detail, "not ready within 200ms") {
		t.Errorf("a command that listens but is not ready ended with %q", e.Detail)
	}
}

func TestOnlyStatus500EndsALongStart(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	answering := func(status int, limit time.Duration) agent.Spawn {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(server.Close)
		return r.startProbed(server.URL, func(s *agent.Spawn) { s.InitTimeout, s.ErrorTimeout = int64(time.Hour), int64(limit) })
	}
	recovering := answering(http.StatusServiceUnavailable, time.Millisecond)
	if e := r.waitEnd(answering(http.StatusInternalServerError, 300*time.Millisecond)); !strings.Contains(e.Detail, "status 500") {
		t.Errorf("a command that answers 500 ended with %q", e.Detail)
	}
	if e, ended := r.endOf(recovering); ended {
		t.Errorf("a command that answers 503 was killed: %+v", e)
	}
}
