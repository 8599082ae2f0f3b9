//go:build integration

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// childrenNamed returns the child processes with a name, or those without it.
func childrenNamed(pid int, name string, want bool) []int {
	return slices.DeleteFunc(children(pid), func(child int) bool {
		comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", child))
		return (string(comm) == name+"\n") != want
	})
}

const proxyName = "supnode-proxy"

func (h *host) proxies() []int { return childrenNamed(h.pid(), proxyName, true) }

func (h *host) awaitProxies(n int) {
	h.t.Helper()
	await.True(h.t, fmt.Sprintf("%s has %d proxies", h.name, n), func() bool { return len(h.proxies()) == n })
}

func (h *host) awaitMetric(line string) {
	h.t.Helper()
	await.True(h.t, "the metric "+line, func() bool {
		metrics, _ := (&web{published: h.Admin}).try("/metrics")
		return strings.Contains(metrics, "\n"+line+"\n")
	})
}

// pooled opens a connection, and returns a function that checks it with a request.
func (w *web) pooled() (conn net.Conn, query func()) {
	conn, err := net.Dial("tcp", w.published)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { conn.Close() })
	query = func() {
		w.t.Helper()
		conn.SetDeadline(time.Now().Add(await.Timeout))
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n")
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			w.t.Fatalf("the open connection failed: %v", err)
		}
		if body, _ := io.ReadAll(answer.Body); string(body) != w.identity {
			w.t.Fatalf("got %q, want %q", body, w.identity)
		}
	}
	query()
	return conn, query
}

func TestRestartCutsNoPublishedConnection(t *testing.T) {
	t.Parallel()
	server := newHost(t, "n1", nil).start()
	agent := newHost(t, "n2", server).start()
	w := server.startWeb("n2", "")
	first, queryFirst := w.pooled()
	server.CLI("nodes", "restart", "--all")
	second, querySecond := w.pooled()
	server.CLI("nodes", "restart", "--all")
	queryFirst()
	querySecond()
	w.unchanged()

	server.awaitProxies(3)
	first.Close()
	server.awaitProxies(2)
	agent.awaitProxies(2)

	// No proxy outlives its node.
	proxies := server.proxies()
	server.Must(server.Kill())
	if _, err := second.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("a connection outlived its node: %v", err)
	}
	await.True(t, "the proxies exit", func() bool {
		return !slices.ContainsFunc(proxies, func(pid int) bool { _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); return err == nil })
	})
}

func TestKilledProxyCostsNoCommand(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	h.awaitProxies(0)
	w := h.startWeb("n1", "")
	for i := range 3 {
		conn, _ := w.pooled()
		h.Must(syscall.Kill(h.proxies()[0], syscall.SIGKILL))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the client got %v, so it could take a truncated response for a complete one", err)
		}
		h.awaitMetric(fmt.Sprint("supnode_proxy_failures_total ", i+1))
		w.unchanged()
	}
	h.awaitLog("signal: killed")
	h.awaitMetric("supnode_lease_lapses_total 0")
	h.CLI("stop", "app")
	h.awaitProxies(0)
}

func TestSilentProxyIsReplaced(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	h.Must(syscall.Kill(h.proxies()[0], syscall.SIGSTOP))
	h.awaitLog("it has not responded")
	w.unchanged()

	h.Must(syscall.Kill(h.proxies()[0], syscall.SIGSTOP))
	h.CLI("nodes", "restart", "n1")
	w.unchanged()
	h.awaitProxies(1)
}

func TestFailingPortIsReported(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := &web{t: t, published: machine.Addr()}
	h.Write("app.yaml", fmt.Sprintf(`{name: app, children: [{id: web, command: /bin/sleep, args: ["1000"], port: 1, publish: %q}]}`, w.published))
	h.CLI("apply", "app.yaml")
	var err error
	await.True(t, "the port is open", func() bool { _, err = w.try("/"); return !errors.Is(err, syscall.ECONNREFUSED) })
	if err == nil {
		t.Fatal("a command that does not listen has answered")
	}
	h.awaitMetric(fmt.Sprintf("supnode_port_errors_total{listen=%q} 1", w.published))
	h.awaitLog("the command is not listening on port 1")
}

func TestPortMetricsCountTraffic(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	w.pooled()
	for _, metric := range []string{"connections_total{listen=%q} 2", "open_connections{listen=%q} 1", "errors_total{listen=%q} 0"} {
		h.awaitMetric("supnode_port_" + fmt.Sprintf(metric, w.published))
	}
	metrics, err := (&web{published: h.Admin}).try("/metrics")
	h.Must(err)
	for _, direction := range []string{"received", "sent"} {
		if _, rest, _ := strings.Cut(metrics, fmt.Sprintf("supnode_port_%s_bytes_total{listen=%q} ", direction, w.published)); rest == "" || rest[0] == '0' {
			t.Errorf("no bytes were %s:\n%s", direction, metrics)
		}
	}
}
