package httpproxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// rig is a proxy in front of replicas. The first of them refuses connections.
type rig struct {
	t           *testing.T
	table       Table
	replicas    []string
	http, https string
	stop        context.CancelFunc
	settled     sync.WaitGroup
	client      *http.Client
	proxy       *Proxy
	outcomes    chan Outcome
	room        atomic.Int64 // for more clients
}

func (r *rig) Table() *Table       { return &r.table }
func (r *rig) Begin(string) func() { return func() {} }

func (r *rig) Record(o *Outcome) {
	select {
	case r.outcomes <- *o:
	default:
	}
}

func (r *rig) admit() func() {
	if r.room.Add(-1) < 0 {
		r.room.Add(1)
		return nil
	}
	return func() { r.room.Add(1) }
}

func (r *rig) Try(_ context.Context, _ time.Time, route, _ string, attempt func(Replica) error) (err error) {
	for _, addr := range r.replicas {
		dial := func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", addr) }
		if err = attempt(Replica{ID: addr, Name: "web", Dial: dial, Cookie: addr, Rules: r.table.Routes[route].Guard.Rules}); err == nil {
			break
		}
	}
	return err
}

func start(t *testing.T, replicas int, app http.HandlerFunc, configure ...func(*Table)) *rig {
	bundle, _ := certs.SelfSign("shop.test")
	r := &rig{t: t, replicas: []string{machine.Addr()}, table: Table{Thumbprint: "thumb", HTTPPort: 80, HTTPSPort: 8443, Hosts: map[string]*Host{
		"plain.test": {Paths: []string{"/"}, Certificate: certs.Lazy(nil)},
		"shop.test":  {Paths: []string{"/api"}, TLS: true, Certificate: certs.Lazy(bundle)},
		"new.test":   {Paths: []string{"/"}, TLS: true, ACME: true, Certificate: certs.Lazy(nil)},
	}}}
	for range replicas {
		s := httptest.NewServer(app)
		t.Cleanup(s.Close)
		r.replicas = append(r.replicas, s.Listener.Addr().String())
	}
	for _, f := range configure {
		f(&r.table)
	}
	p := New(r)
	r.proxy, r.outcomes = p, make(chan Outcome, 100)
	r.room.Store(1000)
	var stop context.Context
	stop, r.stop = context.WithCancel(t.Context())
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	for _, addr := range []*string{&r.http, &r.https} {
		socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		*addr = socket.Addr().String()
		r.settled.Add(1)
		serving.Go(func() {
			p.Serve(t.Context(), stop, Listener{Socket: socket, TLS: addr == &r.https, Volume: new(mux.Volume), Settled: r.settled.Done,
				Admit: r.admit})
		})
	}
	r.client = &http.Client{Timeout: await.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
				if strings.HasSuffix(addr, ":443") {
					return net.Dial("tcp", r.https)
				}
				return net.Dial("tcp", r.http)
			}}}
	return r
}

// do returns the status, the Location and the body of a response, or the error.
func (r *rig) do(method, url, body string, header ...string) string {
	q, _ := http.NewRequest(method, url, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		q.Header.Set(header[i], header[i+1])
	}
	res, err := r.client.Do(q)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", res.Header.Get("Location"), string(text))
}

func (r *rig) expect(got, want string) {
	r.t.Helper()
	if !strings.Contains(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func (r *rig) dial() (net.Conn, *bufio.Reader) {
	conn, err := net.Dial("tcp", r.http)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(await.Timeout))
	return conn, bufio.NewReader(conn)
}

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	h := r.Header.Get
	fmt.Fprintf(w, "%s%s [%s] %s %s|%s%s|", r.Host, r.RequestURI, body, h("X-Forwarded-Proto"), h("X-Forwarded-For"), h("X-Forwarded-Port"), h("X_Forwarded_For"))
}

func TestLongestMatchOfWholeSegmentsWins(t *testing.T) {
	h := Host{Paths: []string{"/api/v2", "/", "/api"}}
	for path, want := range map[string]string{"": "/", "/apiary": "/", "/api": "/api", "/api/": "/api", "/api/v2/x": "/api/v2", "//api/v2/../v1": "/api", "/../api": "/api"} {
		if got := h.match(path); got != want {
			t.Errorf("%q matches %q, want %q", path, got, want)
		}
	}
}

func TestAnswers(t *testing.T) {
	r := start(t, 1, echo)
	forged := []string{"X-Forwarded-For", "192.0.2.1", "X-Forwarded-Proto", "https", "X-Forwarded-Port", "1", "X_Forwarded_For", "2"}
	r.expect(r.do("POST", "http://Plain.test./a%2Fb?x=1;y", "body", forged...), "200 Plain.test./a%2Fb?x=1;y [body] http 127.0.0.1||")
	r.expect(r.do("POST", "https://shop.test/api", "body"), "200 shop.test/api [body] https 127.0.0.1||")
	r.expect(r.do("POST", "http://shop.test/api?x", "", forged...), "308 https://shop.test:8443/api?x")
	r.expect(r.do("GET", "https://shop.test/other", ""), "404 no route has this path")
	for _, path := range []string{"/admin/../api", "/admin/%2e%2e/api", "/admin%2F..%2Fapi", "/api/..;/admin"} {
		r.expect(r.do("GET", "https://shop.test"+path, ""), "400 the path has a .. segment")
	}
	r.expect(r.do("GET", "https://shop.test/api/a..b/..c", ""), "200 shop.test/api/a..b/..c")
	r.expect(r.do("GET", "http://plain.test/a/../b", ""), "200 plain.test/a/../b")
	r.expect(r.do("GET", "http://unknown.test/", ""), "404 no route has this host name")
	r.expect(r.do("GET", "https://unknown.test/", ""), "unrecognized name")
	r.expect(r.do("GET", "http://new.test/", ""), "503 this host has no certificate yet")
	r.expect(r.do("GET", "http://new.test/.well-known/acme-challenge/tok-en", ""), "200 tok-en.thumb")
	r.expect(r.do("GET", "http://new.test/.well-known/acme-challenge/<b>", ""), "503")
	r.expect(r.do("GET", "http://plain.test/.well-known/acme-challenge/token", ""), "200 plain.test/.well-known")
	r.expect(r.do("GET", "http://plain.test/", "", "Cookie", strings.Repeat("x", 2*maxHeaderBytes)), "431")

	r = start(t, 1, echo, func(t *Table) { t.Trusted = loopback })
	r.expect(r.do("GET", "http://shop.test/api", "", forged...), "200 shop.test/api [] https 192.0.2.1, 127.0.0.1|12|")
	r = start(t, 0, nil)
	r.expect(r.do("GET", "http://plain.test/", ""), "503 no replica is available\n")
}

func TestOnlySafeRequestsAreRepeatedOnce(t *testing.T) {
	var crashes atomic.Int64
	r := start(t, 3, func(_ http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/crash" {
			crashes.Add(1)
			panic(http.ErrAbortHandler)
		}
	})
	for _, c := range []struct {
		method, body string
		sends        int64
	}{{"GET", "", 2}, {"GET", "body", 1}, {"POST", "", 1}, {"DELETE", "", 1}} {
		r.expect(r.do("GET", "http://plain.test/", ""), "200") // a Transport repeats only on a used connection
		r.expect(r.do(c.method, "http://plain.test/crash", c.body, "Idempotency-Key", "1"), "502")
		if n := crashes.Swap(0); n != c.sends {
			t.Errorf("%s with body %q was sent %d times, want %d", c.method, c.body, n, c.sends)
		}
	}
}

func TestStoppingListenerTellsClientsToReconnectAndKeepsWebSockets(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Upgrade") != "" {
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			io.Copy(conn, conn)
		}
	})
	ask := func(conn net.Conn, answers *bufio.Reader, header string) *http.Response {
		t.Helper()
		io.WriteString(conn, "GET / HTTP/1.1\r\nHost: plain.test\r\n"+header+"\r\n")
		res, err := http.ReadResponse(answers, nil)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	socket, frames := r.dial()
	r.expect(ask(socket, frames, "Connection: Upgrade\r\nUpgrade: websocket\r\n").Status, "101")
	conn, answers := r.dial()
	ask(conn, answers, "")
	r.stop()
	if res := ask(conn, answers, ""); res.StatusCode != http.StatusOK || !res.Close {
		t.Errorf("after the stop, the response is %+v", res)
	}
	r.settled.Wait()
	io.WriteString(socket, "still open\n")
	line, _ := frames.ReadString('\n')
	r.expect(line, "still open")
}

func TestResponsesAreStreamed(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		fmt.Fprintln(w, "first")
		http.NewResponseController(w).Flush()
		<-q.Context().Done()
	})
	res, err := r.client.Get("https://shop.test/api")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	line, _ := bufio.NewReader(res.Body).ReadString('\n')
	r.expect(res.Proto+" "+line, "HTTP/2.0 first")
}

func TestStalledClientsAreDisconnected(t *testing.T) {
	machine.SkipUnlessLong(t)
	r := start(t, 1, echo)
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, sent := range []string{"GET / HTTP/1.1\r\n", "POST / HTTP/1.1\r\nHost: plain.test\r\nContent-Length: 9\r\n\r\nhalf"} {
		conn, answers := r.dial()
		conn.SetDeadline(time.Now().Add(stallTimeout + headerTimeout))
		io.WriteString(conn, sent)
		clients.Go(func() {
			if _, err := io.ReadAll(answers); err != nil {
				t.Errorf("after %q: %v", sent, err)
			}
		})
	}
}

func TestReplicaDecidesWhetherAnUploadContinues(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/refuse" {
			w.WriteHeader(http.StatusUnauthorized)
		} else {
			echo(w, q)
		}
	})
	for path, want := range map[string]string{"/accept": "[100 200]", "/refuse": "[401]"} {
		conn, answers := r.dial()
		io.WriteString(conn, "PUT "+path+" HTTP/1.1\r\nHost: plain.test\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n")
		var got []int
		for status := 0; status < http.StatusOK; got = append(got, status) {
			res, err := http.ReadResponse(answers, nil)
			if err != nil {
				t.Fatal(err)
			}
			if status = res.StatusCode; got == nil && status == http.StatusContinue {
				io.WriteString(conn, "body")
			}
		}
		r.expect(fmt.Sprint(got), want)
	}
}

func TestEarlyRefusalOfAnUploadReachesTheClient(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(conn, "HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
		mux.Reset(conn)
	})
	body := strings.Repeat("x", 4<<20)
	for i := 0; i < 50 && !t.Failed(); i++ { // the response races with the failure of a write
		r.expect(r.do("PUT", "https://shop.test/api", body), "413")
	}
}

func TestWildcardAndRedirectedHosts(t *testing.T) {
	r := start(t, 1, echo)
	bundle, _ := certs.SelfSign("*.shop.test")
	r.table.Hosts["*.shop.test"] = &Host{Paths: []string{"/"}, TLS: true, Certificate: certs.Lazy(bundle)}
	r.table.Hosts["www.shop.test"] = &Host{Paths: []string{"/"}, TLS: true, Certificate: certs.Lazy(bundle), Redirects: map[string]string{"/": "shop.test"}}
	r.table.Hosts["old.test"] = &Host{Paths: []string{"/", "/api"}, Certificate: certs.Lazy(nil), Redirects: map[string]string{"/": "plain.test"}}
	for url, want := range map[string]string{
		"https://Anna.shop.test/x":    "200 Anna.shop.test/x",
		"http://anna.shop.test/x":     "308 https://anna.shop.test",
		"http://a.b.shop.test/":       "404 no route has this host name",
		"https://a.b.shop.test/":      "unrecognized name",
		"https://www.shop.test/x?y=1": "308 https://shop.test/x?y=1",
		"http://old.test:8080//x":     "308 http://plain.test:8080//x",
		"http://old.test/api":         "200 old.test/api",
	} {
		r.expect(r.do("GET", url, ""), want)
	}
}

// exchangeRaw sends a request as it is written, and returns the first response.
func (r *rig) exchangeRaw(requestLine, host string) *http.Response {
	r.t.Helper()
	conn, in := r.dial()
	fmt.Fprintf(conn, "%s\r\nHost: %s\r\n\r\n", requestLine, host)
	res, err := http.ReadResponse(in, nil)
	if err != nil {
		r.t.Fatalf("%s: %v", requestLine, err)
	}
	return res
}

func TestEscapesSurviveBesideUnescapedBytes(t *testing.T) {
	t.Parallel()
	r := start(t, 1, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Location", r.RequestURI) })
	for sent, want := range map[string]string{
		"/api/idp|42/a%2Fb?q=|":  "/api/idp%7C42/a%2Fb?q=|",
		"/api/{é}^\xff/a%2fb%3B": "/api/%7B%C3%A9%7D%5E%FF/a%2fb%3B",
		"/api/a%2Fb;c=[d]":       "/api/a%2Fb;c=[d]",
	} {
		for _, host := range []string{"plain.test", "shop.test"} { // the second redirects
			if got := r.exchangeRaw("GET "+sent+" HTTP/1.1", host).Header.Get("Location"); !strings.HasSuffix(got, want) {
				t.Errorf("%s%s became %q, want %q", host, sent, got, want)
			}
		}
	}
}

func TestEarlyHintsReachOnlyClientsThatKnowThem(t *testing.T) {
	t.Parallel()
	r := start(t, 1, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusEarlyHints) })
	for version, want := range map[string]int{"HTTP/1.0": http.StatusOK, "HTTP/1.1": http.StatusEarlyHints} {
		if got := r.exchangeRaw("GET / "+version, "plain.test").StatusCode; got != want {
			t.Errorf("a client of %s first gets %d, want %d", version, got, want)
		}
	}
}
