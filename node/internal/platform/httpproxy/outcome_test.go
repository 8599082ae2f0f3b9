package httpproxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// outcome returns the next recorded outcome as text.
func (r *rig) outcome() string {
	select {
	case o := <-r.outcomes:
		return fmt.Sprintf("%d failed=%t %s %s %s: %s", o.Status, o.Failed, o.Client, o.Route, o.Replica, o.Cause)
	case <-time.After(await.Timeout):
		return "nothing was recorded"
	}
}

func (r *rig) send(conn net.Conn, answers *bufio.Reader, text string) *http.Response {
	r.t.Helper()
	io.WriteString(conn, text)
	res, err := http.ReadResponse(answers, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return res
}

const getRoot = "GET / HTTP/1.1\r\nHost: plain.test\r\n\r\n"

func TestEveryRequestHasAnOutcome(t *testing.T) {
	hanging := make(chan bool, 1)
	r := start(t, 2, func(w http.ResponseWriter, q *http.Request) {
		switch q.URL.Path {
		case "/sick":
			w.WriteHeader(http.StatusInternalServerError)
		case "/cut":
			io.WriteString(w, "half")
			http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		case "/drop":
			panic(http.ErrAbortHandler)
		case "/hang":
			hanging <- true
			<-q.Context().Done()
		default:
			io.Copy(io.Discard, q.Body)
		}
	})
	for url, want := range map[string]string{
		"http://plain.test/":     "200 failed=false 127.0.0.1 plain.test/ web: ",
		"http://plain.test/sick": "500 failed=true 127.0.0.1 plain.test/ web: ",
		"http://plain.test/cut":  "200 failed=true 127.0.0.1 plain.test/ web: the replica cut its response short",
		"http://plain.test/drop": "502 failed=true 127.0.0.1 plain.test/ web: the replica closed the connection",
		"http://shop.test/api":   "308 failed=false 127.0.0.1 shop.test/api : ",
		"http://unknown.test/":   "404 failed=false 127.0.0.1  : no route has this host name",
	} {
		r.do("POST", url, "")
		r.expect(r.outcome(), want)
	}
	conn, _ := r.dial()
	io.WriteString(conn, "GET /hang HTTP/1.1\r\nHost: plain.test\r\n\r\n")
	<-hanging
	conn.Close()
	r.expect(r.outcome(), "499 ")
	conn, answers := r.dial()
	r.expect(r.send(conn, answers, "POST / HTTP/1.1\r\nHost: plain.test\r\nTransfer-Encoding: chunked\r\n\r\nnot a chunk\r\n").Status, "400")
	r.expect(r.outcome(), "400 failed=false")
}

func TestClientThatGivesUpCountsAsAFailure(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q, _ := http.NewRequestWithContext(ctx, "GET", "/", nil)
	for waited, failed := range map[time.Duration]bool{-time.Hour: false, slowResponseThreshold: true} {
		x, _ := New(nil).newExchange(t.Context(), httptest.NewRecorder(), q)
		x.began = x.began.Add(-waited)
		x.fail(context.Canceled)
		x.conclude()
		if x.Status != StatusClientLeft || x.Failed != failed {
			t.Errorf("after %s: %+v", waited, x.Outcome)
		}
	}
}

func TestResponseTimeoutEndsOnlyTheWaitForHeaders(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	const timeout = 300 * time.Millisecond
	r := start(t, 2, func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/hang" {
			<-q.Context().Done()
			return
		}
		http.NewResponseController(w).Flush()
		time.Sleep(2 * timeout)
		io.WriteString(w, "late")
	}, func(t *Table) { t.Routes = map[string]Route{"plain.test/": {ResponseTimeout: timeout}} })
	r.expect(r.do("GET", "http://plain.test/hang", ""), "504")
	r.expect(r.outcome(), "504 failed=true 127.0.0.1 plain.test/ web: the replica did not answer within")
	await.True(t, "a slow body arrives", func() bool { return r.do("GET", "http://plain.test/", "") == "200 late" })
}

// Without full duplex, the server takes the body from the transport when the response begins.
func TestResponseThatBeginsDuringTheUploadIsWhole(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		c := http.NewResponseController(w)
		c.EnableFullDuplex()
		c.Flush()
		io.Copy(w, q.Body)
	})
	conn, answers := r.dial()
	res := r.send(conn, answers, "POST / HTTP/1.1\r\nHost: plain.test\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n")
	io.WriteString(conn, "4\r\nlast\r\n0\r\n\r\n")
	body, err := io.ReadAll(res.Body)
	r.expect(fmt.Sprintf("%s %v", body, err), "firstlast <nil>")
}

func TestConnectionIsReusedOnlyAfterAWholeRequest(t *testing.T) {
	r := start(t, 1, echo)
	conn, answers := r.dial()
	res := r.send(conn, answers, "POST / HTTP/1.1\r\nHost: plain.test\r\nContent-Length: 4\r\n\r\nbody")
	io.Copy(io.Discard, res.Body)
	refused := r.send(conn, answers, "POST / HTTP/1.1\r\nHost: unknown.test\r\nContent-Length: 8\r\n\r\nhalf")
	r.expect(fmt.Sprint(res.StatusCode, res.Close, refused.StatusCode, refused.Close), "200 false 404 true")
}

func TestRepeatedRequestUsesANewConnection(t *testing.T) {
	const idle = 4
	var used sync.Map
	var together sync.WaitGroup
	together.Add(idle)
	r := start(t, 1, func(_ http.ResponseWriter, q *http.Request) {
		if _, again := used.LoadOrStore(q.RemoteAddr, true); again {
			panic(http.ErrAbortHandler)
		}
		if q.URL.Path == "/together" {
			together.Done()
			together.Wait()
		}
	})
	r.replicas = append(r.replicas, r.replicas[1])
	var clients sync.WaitGroup
	for range idle {
		clients.Go(func() { r.expect(r.do("GET", "http://plain.test/together", ""), "200") })
	}
	clients.Wait()
	r.expect(r.do("GET", "http://plain.test/", ""), "200")
}

func TestStreamsOfAStoppingReplicaEndButItsRequestsAndWebSocketsFinish(t *testing.T) {
	finish := make(chan bool)
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Upgrade") != "" {
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			<-finish
			io.WriteString(conn, "close frame")
			return
		}
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		http.NewResponseController(w).Flush()
		select {
		case <-finish:
			io.WriteString(w, "done")
		case <-q.Context().Done():
		}
	})
	conn, answers := r.dial()
	events := r.send(conn, answers, getRoot)
	conn, frames := r.dial()
	r.send(conn, frames, "GET / HTTP/1.1\r\nHost: plain.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	conn, answers = r.dial()
	generated := r.send(conn, answers, "POST / HTTP/1.1\r\nHost: plain.test\r\nContent-Length: 0\r\n\r\n")

	r.proxy.Retain(func(any) bool { return false })
	if _, err := io.ReadAll(events.Body); err != nil {
		t.Errorf("a stream did not end in order: %v", err)
	}
	r.expect(r.outcome(), "failed=false 127.0.0.1 plain.test/ web: the stream was closed")
	close(finish)
	last, _ := io.ReadAll(frames)
	r.expect(string(last), "close frame")
	body, _ := io.ReadAll(generated.Body)
	r.expect(string(body), "done")
}

func TestIdleClientsGiveWayToNewOnes(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	busy, finish := make(chan bool), make(chan bool)
	r := start(t, 1, func(_ http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/slow" {
			close(busy)
			<-finish
		}
	})
	r.room.Store(2)
	slow, late := r.dial()
	io.WriteString(slow, "GET /slow HTTP/1.1\r\nHost: plain.test\r\n\r\n")
	<-busy
	idle, answers := r.dial()
	r.send(idle, answers, getRoot)
	r.expect(r.do("GET", "http://plain.test/", ""), "200")
	if _, err := answers.ReadByte(); err != io.EOF {
		t.Errorf("the idle client got %v", err)
	}
	close(finish)
	r.expect(r.send(slow, late, "").Status, "200")
}

func TestOnlyBalancersSendThePROXYProtocol(t *testing.T) {
	r := start(t, 1, echo, func(t *Table) { t.Balancers = loopback })
	r.dial() // a silent client must not hold up the others
	from, to := net.TCPAddrFromAddrPort(netip.MustParseAddrPort("192.0.2.7:1234")), net.TCPAddrFromAddrPort(netip.MustParseAddrPort("192.0.2.1:443"))
	v1, _ := proxyproto.HeaderProxyFromAddrs(1, from, to).Format()
	v2, _ := proxyproto.HeaderProxyFromAddrs(2, from, to).Format()
	for header, want := range map[string]string{string(v1): "192.0.2.7", string(v2): "192.0.2.7", "PROXY UNKNOWN\r\n": "127.0.0.1"} {
		conn, answers := r.dial()
		body, _ := io.ReadAll(r.send(conn, answers, header+getRoot).Body)
		r.expect(string(body), "http "+want+"|")
		r.expect(r.outcome(), want)
	}
	if got := r.do("GET", "http://plain.test/", ""); strings.HasPrefix(got, "200") {
		t.Errorf("without a header: %s", got)
	}
	r.client.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
		conn, err := net.Dial("tcp", r.https)
		if err == nil {
			_, err = conn.Write(v2)
		}
		return conn, err
	}
	r.expect(r.do("GET", "https://shop.test/api", ""), "https 192.0.2.7|")

	r = start(t, 1, echo)
	conn, answers := r.dial()
	r.expect(r.send(conn, answers, string(v1)+getRoot).Status, "400")
}

func TestClientIsTheNearestUntrustedSender(t *testing.T) {
	table := Table{Trusted: loopback}
	for _, c := range [][3]string{{"127.0.0.1:1", "192.0.2.1, 192.0.2.2, 127.0.0.2", "192.0.2.2"}, {"127.0.0.1:1", "junk", "127.0.0.1"}, {"192.0.2.9:1", "192.0.2.1", "192.0.2.9"}} {
		if got, _ := table.clientOf(&http.Request{RemoteAddr: c[0], Header: http.Header{"X-Forwarded-For": {c[1]}}}); got.String() != c[2] {
			t.Errorf("%v: got %s", c, got)
		}
	}
}

func TestRedirectsUseThePublicPort(t *testing.T) {
	for _, c := range []struct {
		host               string
		http, public, want int
	}{{"shop.test", 8080, 0, 443}, {"shop.test:8080", 8080, 0, 8443}, {"shop.test", 80, 0, 8443}, {"shop.test", 80, 443, 443}, {"shop.test:81", 8080, 444, 444}} {
		table := Table{HTTPPort: c.http, HTTPSPort: 8443, PublicPort: c.public}
		if got := table.publicPort(&http.Request{Host: c.host}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
