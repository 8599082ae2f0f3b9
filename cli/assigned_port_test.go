//go:build integration

package cli_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// asProxied makes this test binary an HTTP server that requires the PROXY protocol.
const asProxied = "TEST_AS_PROXIED"

func init() {
	if os.Getenv(asProxied) == "" {
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	for err == nil {
		var conn net.Conn
		if conn, err = l.Accept(); err == nil {
			in := bufio.NewReader(conn)
			header, _ := in.ReadString('\n')
			if _, err := http.ReadRequest(in); err == nil && strings.HasPrefix(header, "PROXY TCP4 ") {
				fmt.Fprint(conn, "HTTP/1.0 200 OK\r\n\r\nok")
			}
			conn.Close()
		}
	}
	panic(err)
}

func TestHTTPProbeSendsTheProxyHeader(t *testing.T) {
	s := newShop(t, 1, 0)
	for i, fields := range []string{
		fmt.Sprintf(`port: %d, ready: {http: "http://127.0.0.1:${PORT}/health"}`, s.base),
		`ready: {http: /health}`,
	} {
		s.apply(fmt.Sprintf(`{name: shop%d, children: [{id: web, command: %q, env: {%s: "1"}, publish: {listen: %d, proxy_protocol: true}, %s}]}`,
			i, s.program, asProxied, s.base+1+i, fields))
	}
}

func TestPlainServerWithAProxyProtocolPortBecomesReady(t *testing.T) {
	s := newShop(t, 1, 0)
	s.apply(fmt.Sprintf(`{name: shop, children: [{id: web, command: %q, env: {%s: v1}, port: %d,
  publish: [%d, {listen: %d, proxy_protocol: true}], ready: {http: "http://127.0.0.1:${PORT}/"}}]}`, s.program, asWeb, s.base, s.base+1, s.base+2))
	s.awaitPage(s.url(1), "v1")
}

func TestPortsAreAssigned(t *testing.T) {
	s := newShop(t, 1, 0)
	manifest := func(name, fields string) string {
		return fmt.Sprintf(`{name: %s, children: [{id: web, count: 2, command: %q, env: {%s: %[1]s}, %[4]s}]}`, name, s.program, asWeb, fields)
	}
	for i, name := range []string{"shop", "blog"} {
		s.apply(manifest(name, fmt.Sprintf("publish: %d, ready: {http: /}", s.base+i)))
		seen := map[string]bool{}
		await.Nil(t, "both replicas", func() error {
			page, err := getOnce(fmt.Sprint("http://127.0.0.1:", s.base+i))
			if err == nil && !strings.Contains(page, name) {
				t.Fatalf("the port of %s serves %s", name, page)
			}
			if seen[page] = true; err != nil || !seen[s.pageOf("web.1", name)] || !seen[s.pageOf("web.2", name)] {
				return fmt.Errorf("got %v, %v", seen, err)
			}
			return nil
		})
	}
}

func (*shop) pageOf(replica, version string) string {
	return fmt.Sprintf("web_info{replica=%q,version=%q,node=\"n1\"} 1\n", replica, version)
}
