//go:build integration

package browser

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/net/websocket"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// asSite makes this test binary a web application.
const asSite = "SUPNODE_TEST_AS_SITE"

var siteText = strings.Repeat("0123456789", 10_000)

func init() {
	if os.Getenv(asSite) == "" {
		return
	}
	http.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, "<!DOCTYPE html><h1>The shop</h1><!-- %s -->", siteText)
	})
	http.HandleFunc("/text", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "a.txt", time.Unix(1, 0), strings.NewReader(siteText))
	})
	credentials := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s|%s", r.Header.Get("Authorization"), r.Header.Get("Cookie"))
	}
	http.HandleFunc("/credentials", credentials)
	http.HandleFunc("/hooks", credentials)
	http.HandleFunc("/upload", func(w http.ResponseWriter, r *http.Request) {
		sum := sha256.New()
		io.Copy(sum, r.Body)
		fmt.Fprintf(w, "%x", sum.Sum(nil))
	})
	http.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: first\n\n")
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	http.Handle("/socket", websocket.Handler(func(c *websocket.Conn) { io.Copy(c, c) }))
	go func() { panic(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil)) }()
	select {}
}

const protectedSite = `name: shop
children:
  - id: web
    selector: {node: n1}
    command: %[1]q
    env: {%[2]s: "1"}
    route:
      hosts: [shop.localhost]
      tls: off
      password: site-users
      allow: [127.0.0.1]
      compress: true
      headers: {X-Robots-Tag: noindex, X-XSS-Protection: 0, Last-Modified: }
  - id: hooks
    command: %[1]q
    env: {%[2]s: "1"}
    route: {hosts: [shop.localhost], path: /hooks, tls: off, password: off}
`

// openStreams opens an event stream and a WebSocket, and resolves to their first messages.
const openStreams = `new Promise((resolve) => {
	window.ended = [];
	const events = new EventSource("/events"), socket = new WebSocket("ws://" + location.host + "/socket");
	events.onerror = () => { events.close(); ended.push("events"); };
	socket.onclose = () => ended.push("socket");
	socket.onopen = () => socket.send("echo");
	const first = (source) => new Promise((got) => { source.onmessage = (e) => got(e.data); });
	Promise.all([first(events), first(socket)]).then((all) => resolve(all.join()));
})`

// The browser enters at n2, so each request takes both hops.
func TestVisitorUsesAProtectedSite(t *testing.T) {
	t.Parallel()
	needBrowser(t)
	c, addr := harness.New(t, harness.Config{Binary: self(t), Nodes: 3}), machine.Addr()
	for name, addr := range map[string]string{"n1": machine.Addr(), "n2": addr, "n3": machine.Addr()} {
		c.Must(c.Node(name).Configure(fmt.Sprintf("routes: {http: %q}", addr)))
	}
	c.StartNodes(c.Names()...)
	c.Write("shop.yaml", fmt.Sprintf(protectedSite, self(t), asSite))
	c.Run("echo anna:sesame | supnode secrets put site-users && supnode apply --watch 0 shop.yaml")
	_, port, _ := net.SplitHostPort(addr)
	site := "shop.localhost:" + port

	// The browser sends the password of a URL when it is asked, and remembers it like a typed one.
	b := open(t, "http://anna:sesame@"+site+"/")
	b.sees("h1", "The shop")
	b.do(chromedp.Navigate("http://" + site + "/?again"))
	b.sees("h1", "The shop")
	for _, step := range []struct{ what, script, want string }{
		{"its credentials", `document.cookie = "cart=1"; fetch("/credentials").then((r) => r.text())`, "|cart=1"},
		{"an open route", `fetch("/hooks").then((r) => r.text())`, "|cart=1"},
		{"a token", `fetch("/credentials", {headers: {Authorization: "Bearer t"}}).then((r) => r.text())`, "Bearer t|cart=1"},
		{"the cookies of scripts", `document.cookie`, "cart=1"},
		{"a range", `fetch("/text", {headers: {Range: "bytes=5003-5007"}}).then(async (r) => r.status + await r.text())`, "20634567"},
		{"a compressed text", `fetch("/text", {cache: "reload"}).then(async (r) => [(await r.text()).length,
			...["Content-Encoding", "Cache-Control", "X-Robots-Tag", "X-XSS-Protection", "Last-Modified"]
				.map((h) => r.headers.get(h))].join())`,
			"100000,gzip,private,noindex,0,"},
		{"an upload", `fetch("/upload", {method: "POST", body: new Uint8Array(8 << 20)}).then((r) => r.text())`,
			fmt.Sprintf("%x", sha256.Sum256(make([]byte, 8<<20)))},
		{"streams", openStreams, "first,echo"},
	} {
		if got := eval[string](b, step.script); got != step.want {
			t.Errorf("%s: got %q, want %q", step.what, got, step.want)
		}
	}

	c.Run("supnode maintenance on shop --message 'Back at <b>noon</b>'")
	b.until("both streams have ended", `ended.length === 2`)
	b.do(chromedp.Navigate("http://" + site + "/?notice"))
	b.size(390, 800)
	b.sees("body", "Down for maintenance Back at <b>noon</b>")
	b.until("no horizontal overflow", `document.documentElement.scrollWidth <= innerWidth`)
	c.Run("supnode maintenance off shop")
	b.do(chromedp.Navigate("http://" + site + "/?back"))
	b.sees("h1", "The shop")

	eval[string](b, openStreams)
	c.Run("echo anna:changed | supnode secrets put site-users")
	b.until("a rotation has ended both streams", `ended.length === 2`)
	const withoutCookie = `fetch("/credentials", {headers: {Authorization: "Bearer t"}, credentials: "omit"}).then((r) => r.status)`
	if got := eval[int](b, withoutCookie); got != 401 {
		t.Errorf("a token without a session got status %d, want 401", got)
	}

	c.Run("supnode stop shop")
	b.do(chromedp.Navigate("http://" + site + "/?stopped"))
	b.sees("body", "This site is not running")
}
