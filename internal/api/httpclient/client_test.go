package httpclient

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

// answering starts a fake node that records requests and always sends the same response.
func answering(t *testing.T, status int, body string) (*httptest.Server, *[]*http.Request) {
	t.Helper()
	var asked []*http.Request
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r)
		w.WriteHeader(status)
		w.Write([]byte(body))
	}))
	t.Cleanup(s.Close)
	return s, &asked
}

const noLeader = `{"title": "The cluster has no leader", "status": 503, "detail": "none was reached", "code": "no_leader"}`

func TestFailoverTriesNodesInOrder(t *testing.T) {
	lonely, first := answering(t, 503, noLeader)
	broken, second := answering(t, 500, "<html>")
	good, third := answering(t, 200, `{"ok": true}`)
	never, fourth := answering(t, 200, `{}`)
	c, err := New([]string{machine.Addr(), lonely.URL, broken.URL, good.URL, never.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ans, err := c.Do(context.Background(), Request{Method: http.MethodPost, Path: []string{"v1", "x"}, Body: []byte("{}")})
	if err != nil || string(ans.Body) != `{"ok": true}` {
		t.Fatalf("%s, %v", ans.Body, err)
	}
	if len(*first) != 1 || len(*second) != 1 || len(*third) != 1 || len(*fourth) != 0 {
		t.Errorf("asked %d, %d, %d, %d times", len(*first), len(*second), len(*third), len(*fourth))
	}
	key := (*first)[0].Header.Get("Idempotency-Key")
	if key == "" || key != (*third)[0].Header.Get("Idempotency-Key") {
		t.Errorf("keys %q and %q", key, (*third)[0].Header.Get("Idempotency-Key"))
	}
}

// A paused node accepts connections but never responds, so the client fails over. It waits for a
// node that is only slow.
func TestPausedNodeIsSkipped(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	paused := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) // otherwise the server does not notice a disconnect
		<-r.Context().Done()
	}))
	defer paused.Close()
	const healthInterval = 2 * time.Second // a busy machine must answer /healthz within it
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			select {
			case <-time.After(3 * healthInterval / 2):
			case <-r.Context().Done():
			}
		}
		w.Write([]byte(`{}`))
	}))
	defer slow.Close()
	for _, addrs := range [][]string{{paused.URL, slow.URL}, {paused.URL}} {
		c, err := New(addrs, "")
		if err != nil {
			t.Fatal(err)
		}
		c.healthInterval = healthInterval
		_, err = c.Do(context.Background(), Request{Method: http.MethodPost, Path: []string{"v1", "x"}, Body: []byte("{}")})
		c.Close()
		if want := paused.URL + " can't be reached: the node accepts connections but does not respond, even to /healthz"; len(addrs) == 1 && (err == nil || err.Error() != want) || len(addrs) == 2 && err != nil {
			t.Errorf("%v", err)
		}
	}
}

// net/http repeats a keyed request whose reused connection broke, and reports only the second error.
func TestWriteToNodeThatDiesMayCommit(t *testing.T) {
	var node *httptest.Server
	node = httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			node.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	}))
	node.Start()
	defer node.Close()
	c, err := New([]string{node.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Do(t.Context(), Request{Method: http.MethodGet}); err != nil {
		t.Fatal(err)
	}
	for _, sent := range []bool{true, false} {
		_, err := c.Do(t.Context(), Request{Method: http.MethodPut, Body: []byte("{}")})
		if err == nil || MayCommit(err) != sent {
			t.Errorf("got %v, want an error with MayCommit = %t", err, sent)
		}
	}
}

func TestDefaultAdminPortGetsNoPortHint(t *testing.T) {
	for addr, want := range map[string]bool{"http://n1:7101": true, "http://n1:8101": false} {
		if hint := portHint(addr, io.EOF); (hint != "") != want {
			t.Errorf("%s: the hint is %q", addr, hint)
		}
	}
}

func TestRefusalIsFinal(t *testing.T) {
	no, _ := answering(t, 404, `{"title": "No such child", "status": 404, "detail": "there is none", "code": "child_not_found", "child": "x"}`)
	other, asked := answering(t, 200, `{}`)
	c, err := New([]string{no.URL, other.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Do(context.Background(), Request{Method: http.MethodGet})
	var p *Problem
	if !errors.As(err, &p) || p.Code != "child_not_found" || err.Error() != "No such child: there is none" || len(*asked) != 0 {
		t.Errorf("%v; the other node got %d requests", err, len(*asked))
	}
}

func TestMostInformativeErrorIsReported(t *testing.T) {
	lonely, _ := answering(t, 503, noLeader)
	for _, addrs := range [][]string{{lonely.URL, machine.Addr()}, {machine.Addr(), lonely.URL}} {
		c, err := New(addrs, "")
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Do(context.Background(), Request{Method: http.MethodGet})
		c.Close()
		if err == nil || err.Error() != "The cluster has no leader: none was reached" {
			t.Errorf("%v", err)
		}
	}
	gone := machine.Addr()
	c, err := New([]string{gone}, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Do(context.Background(), Request{Method: http.MethodGet})
	if want := "http://" + gone + " can't be reached: dial tcp " + gone + ": connect: connection refused"; err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

func TestRequestEncoding(t *testing.T) {
	s, asked := answering(t, 200, `{}`)
	c, err := New([]string{strings.TrimPrefix(s.URL, "http://") + "/"}, "secret")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Timeout = 1500 * time.Millisecond
	if err := c.Get(context.Background(), &struct{}{}, url.Values{"since": {"3"}}, "v1", "supervisors", "pool/w1"); err != nil {
		t.Fatal(err)
	}
	r := (*asked)[0]
	if got := r.URL.RequestURI(); got != "/v1/supervisors/pool%2Fw1?since=3&timeout=1.5s" {
		t.Errorf("%s", got)
	}
	if r.Header.Get("Authorization") != "Bearer secret" || r.Header.Get("Idempotency-Key") != "" {
		t.Errorf("%v", r.Header)
	}
}

// A request must not reach another resource: DELETE …/children/.. must not stop the supervisor.
func TestRequestsAreNotRedirected(t *testing.T) {
	s, asked := answering(t, 200, `{}`)
	moved := httptest.NewServer(http.RedirectHandler(s.URL+"/v1/supervisors/pool", http.StatusTemporaryRedirect))
	defer moved.Close()
	for _, addr := range []string{moved.URL, s.URL} {
		c, err := New([]string{addr}, "")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = c.Do(context.Background(), Request{Method: http.MethodDelete, Path: []string{"v1", "supervisors", "pool", "children", ".."}})
		if want := moved.URL + " returned status 307: not a supnode address: it redirects to " + s.URL + "/v1/supervisors/pool"; addr == moved.URL && (err == nil || err.Error() != want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if len(*asked) != 1 || (*asked)[0].RequestURI != "/v1/supervisors/pool/children/%2E%2E" {
		t.Errorf("asked %d times, %s", len(*asked), (*asked)[0].RequestURI)
	}
}

func TestAddressesAreChecked(t *testing.T) {
	for _, addr := range []string{"", "ftp://x:1", "http://", ",", "a:0", "127.0.0.1:99999", "http://:8101", "http://a:1?x=y", "http://a:1,b c:70000"} {
		if _, err := New([]string{addr}, ""); err == nil {
			t.Errorf("%q is accepted", addr)
		}
	}
}

// A node that disconnects may have accepted the message, so the retry uses the same idempotency
// key. With a single address, no key is sent.
func TestCallIsNotRepeated(t *testing.T) {
	keys := make(chan string, 9) // by the servers' goroutines
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		keys <- r.Header.Get("Idempotency-Key")
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		conn.Close()
	}))
	defer broken.Close()
	good, asked := answering(t, 200, `{"reply": 1}`)
	call := func(addrs ...string) (Answer, error) {
		c, err := New(addrs, "")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return c.Do(context.Background(), Request{Method: http.MethodPost, Body: []byte("{}"), Light: true})
	}
	ans, err := call(broken.URL, good.URL)
	first, second := <-keys, (*asked)[0].Header.Get("Idempotency-Key")
	if err != nil || string(ans.Body) != `{"reply": 1}` || first == "" || first != second || len(keys) > 0 {
		t.Errorf("%s %v; keys %q and %q, and %d more", ans.Body, err, first, second, len(keys))
	}
	if ans, err := call(broken.URL); err == nil || <-keys != "" || len(keys) > 0 {
		t.Errorf("one node: %s %v", ans.Body, err)
	}
}

func TestConcurrentCallersKeepTheirConnections(t *testing.T) {
	t.Parallel()
	const callers = 100
	var connections atomic.Int32
	var arrived sync.WaitGroup
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived.Done()
		arrived.Wait()
	}))
	s.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		connections.Add(1)
		return ctx
	}
	s.Start()
	defer s.Close()
	c, err := New([]string{s.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.healthInterval = time.Hour // a check would be a further request
	for range 2 {
		var round sync.WaitGroup
		arrived.Add(callers)
		for range callers {
			round.Go(func() {
				if _, err := c.Do(t.Context(), Request{Method: http.MethodPost, Path: []string{"call"}}); err != nil {
					t.Error(err)
				}
			})
		}
		round.Wait()
	}
	if got := connections.Load(); got != callers {
		t.Errorf("two rounds of %d callers opened %d connections, want %d", callers, got, callers)
	}
}
