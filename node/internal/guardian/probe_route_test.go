//go:build linux

package guardian

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// probedTask returns a task whose PORT is that of a server.
func probedTask(s *httptest.Server, spawn lease.Spawn) *task {
	c := newTask(agent.Spawn{Spawn: spawn})
	c.program.Env = map[string]string{"PORT": strconv.Itoa(s.Listener.Addr().(*net.TCPAddr).Port)}
	return c
}

func TestProbeSendsTheHeadersOfItsRoute(t *testing.T) {
	seen := make(chan string, 2)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := strings.Cut(r.Host, ":")
		seen <- strings.TrimSpace(host + " " + r.Header.Get("X-Forwarded-Proto") + " " + r.Header.Get("X-Token"))
		if status, _ := strconv.Atoi(r.URL.Path[1:]); status != 0 && host == "shop.test" {
			w.WriteHeader(status)
		}
	})
	own, other := httptest.NewServer(handler), httptest.NewServer(handler)
	defer own.Close()
	defer other.Close()
	routed := probedTask(own, lease.Spawn{Route: &lease.Route{Host: "shop.test", TLS: true}})
	for _, c := range []struct {
		probe sup.Liveness
		want  string
	}{
		{sup.Liveness{HTTP: own.URL}, "<nil>, shop.test https"},
		{sup.Liveness{HTTP: own.URL, Headers: map[string]string{"host": "other.test", "X-Token": "t"}}, "<nil>, other.test https t"},
		{sup.Liveness{HTTP: other.URL}, "<nil>, 127.0.0.1"},
		{sup.Liveness{HTTP: own.URL + "/400"}, "<nil>, shop.test https, 127.0.0.1"},
		{sup.Liveness{HTTP: own.URL + "/401"}, "<nil>, shop.test https, 127.0.0.1"},
		{sup.Liveness{HTTP: own.URL + "/502"}, "/502 for shop.test: 502 Bad Gateway, shop.test https"},
		{sup.Liveness{HTTP: own.URL + "/404"}, "<nil>, shop.test https, 127.0.0.1"},
	} {
		got := fmt.Sprint(new(Runner).networkProbe(routed, c.probe)(t.Context()))
		for len(seen) > 0 {
			got += ", " + <-seen
		}
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.probe, got, c.want)
		}
	}
}

func TestOnlyANewVersionFailsForRefusingItsHost(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusForbidden} {
		for name, c := range map[string]struct {
			refuses func(visitor, health bool) bool
			fails   bool
		}{
			"the health page is private": {func(visitor, health bool) bool { return visitor && health }, false},
			"other pages need a token":   {func(visitor, health bool) bool { return visitor || !health }, false},
			"the host is unknown":        {func(visitor, _ bool) bool { return visitor }, true},
		} {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if c.refuses(r.Host == "shop.test", r.URL.Path == "/health") {
					w.WriteHeader(status)
				}
			}))
			defer s.Close()
			for _, isNew := range []bool{true, false} {
				err := probeAsVisitor(t.Context(), new(net.Dialer).DialContext, s.URL+"/health", map[string]string{"Host": "shop.test"}, nil, isNew)
				if (err != nil) != (c.fails && isNew) {
					t.Errorf("%s, status %d, new version %t: got %v", name, status, isNew, err)
				}
			}
		}
	}
}

func TestProbeFindsOutWhetherToSendTheProxyHeader(t *testing.T) {
	for _, required := range []bool{false, true} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/sick" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		if required {
			s.Listener = &proxyproto.Listener{Listener: s.Listener,
				ConnPolicy: func(proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) { return proxyproto.REQUIRE, nil }}
		}
		s.Start()
		defer s.Close()
		c := probedTask(s, lease.Spawn{ProxyPorts: []int{0}})
		probe := func(path string) string {
			return fmt.Sprint(new(Runner).networkProbe(c, sup.Liveness{HTTP: s.URL + path})(t.Context()))
		}
		before, healthy, after := probe("/sick"), probe("/"), probe("/sick")
		switch {
		case !strings.Contains(before, "503"):
			t.Errorf("header required: %t; the first probe of /sick returned %q, want a 503", required, before)
		case healthy != "<nil>":
			t.Errorf("header required: %t; the probe of / returned %q, want no error", required, healthy)
		case after != "GET "+s.URL+"/sick: 503 Service Unavailable":
			t.Errorf("header required: %t; the second probe of /sick returned %q, want only its URL and the 503",
				required, after)
		}
	}
}

func TestRoutedCommandIsNotReadyBeforeItListens(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	signal := filepath.Join(r.dir, "listen")
	start := func(ready *sup.Ready, proven bool, within time.Duration) agent.Spawn {
		_, port, _ := net.SplitHostPort(machine.Addr())
		return r.perl(Program{Ready: ready, Env: map[string]string{"PORT": port}}, fmt.Sprintf(`
			notify("READY=1") if $to; select(undef, undef, undef, 0.02) until -e %q;
			socket L, AF_INET, SOCK_STREAM, 0; setsockopt L, SOL_SOCKET, SO_REUSEADDR, 1;
			bind L, pack_sockaddr_in($ENV{PORT}, INADDR_LOOPBACK) or die $!; listen L, 16; sleep`, signal),
			func(s *agent.Spawn) {
				s.Route, s.InitTimeout = &lease.Route{Host: "shop.test", Proven: proven}, int64(within)
			})
	}
	var patient []agent.Spawn
	for _, ready := range []*sup.Ready{nil, {After: 1e6}, {Notify: true}, until(sup.Ready{Command: []string{"/bin/true"}})} {
		patient = append(patient, start(ready, false, time.Minute))
	}
	within := startAllowance()
	proven, fresh := start(nil, true, within), start(nil, false, within)
	if e := r.waitEnd(fresh); !e.InitFailed || !strings.Contains(e.Detail, "not listening on port") {
		t.Errorf("a new command that does not listen ended with %+v", e)
	}
	await.True(t, "a command that has run before is unready", func() bool { return r.Unready(proven.Key, proven.Inc) })
	for i, s := range patient {
		if r.started(s) {
			t.Errorf("command %d is ready although it does not listen", i)
		}
	}
	if err := os.WriteFile(signal, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r.waitStarted(patient...)
}

func TestProbeOfRoutedCommandRepeatsByDefault(t *testing.T) {
	for want, ready := range map[string]*sup.Ready{
		":80 5s 30s": nil, "/ 5s 40s": {HTTP: "/", Timeout: 40e9},
		"/ 5s 30s": {HTTP: "/", Timeout: 1e9}, "/ 2s 1s": {HTTP: "/", Timeout: 1e9, Recheck: 2e9},
	} {
		c := newTask(agent.Spawn{Spawn: lease.Spawn{Route: &lease.Route{Port: 80}}})
		c.program.Ready = ready
		if l := c.newRecheck(0).spec; fmt.Sprint(l.TCP+l.HTTP, " ", l.Interval, " ", l.Timeout) != want {
			t.Errorf("got %+v, want %s", l, want)
		}
	}
}
