//go:build integration

package upgrade

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// Requests pass between nodes of both versions while each node restarts in place. Once all run this
// version, a restart keeps open connections, even before the upgrade is finalized.
func TestUpgradeInPlaceUnderTraffic(t *testing.T) {
	t.Parallel()
	old, now, dir := buildReleased(t), machine.Program(t, "cmd/supnode"), t.TempDir()
	installed, manifest := filepath.Join(dir, "supnode"), filepath.Join(dir, "app.yaml")
	expect.NoError(t, os.Symlink(old, installed))
	ctx := deadline(t)
	c := harness.Start(t, harness.Config{Binary: installed})
	awaitDirectRoutes(c)
	self, err := os.Executable()
	expect.NoError(t, err)
	server, ports := machine.Addr(), machine.Addrs(3)
	_, port, _ := net.SplitHostPort(server)
	expect.NoError(t, os.WriteFile(manifest, fmt.Appendf(nil, `{name: app, children: [{id: web, selector: {node: n2}, command: %q, env: {%s: %q}, port: %s,
  ready: {tcp: %[3]q}, publish: [{listen: %[5]q, nodes: [n1]}, {listen: %q, nodes: [n2]}, {listen: %q, nodes: [n3]}]}]}`,
		self, serveEnv, server, port, ports[0], ports[1], ports[2]), 0o600))
	c.Via("n1").CLI("apply", manifest)

	get := func(transport http.RoundTripper, addr string) error {
		res, err := (&http.Client{Transport: transport, Timeout: await.Timeout}).Get("http://" + addr)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, err := io.ReadAll(res.Body); err != nil || string(body) != "n2" {
			return fmt.Errorf("got %q, error %v", body, err)
		}
		return nil
	}
	loading, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var served [3]atomic.Int64
	load := func(connect func(addr string) http.RoundTripper) {
		for i, addr := range ports {
			transport := connect(addr)
			await.Nil(t, "the published port", func() error { return get(transport, addr) })
			clients.Go(func() {
				for loading.Err() == nil && !t.Failed() {
					if err := get(transport, addr); err != nil {
						t.Errorf("through n%d: %v", i+1, err)
					}
					served[i].Add(1)
				}
			})
		}
	}
	restart := func(which string) {
		c.Via("n1").CLI("nodes", "restart", which)
		for i := range served {
			before := served[i].Load()
			await.True(t, "more requests", func() bool { return served[i].Load() > before+10 || t.Failed() })
		}
	}

	load(func(string) http.RoundTripper { return &http.Transport{DisableKeepAlives: true} })
	expect.NoError(t, os.Remove(installed))
	expect.NoError(t, os.Symlink(now, installed))
	for _, name := range []string{"n1", "n2", "n3"} {
		restart(name)
	}
	load(func(addr string) http.RoundTripper {
		conn, err := net.Dial("tcp", addr)
		expect.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return oneConnection{conn, bufio.NewReader(conn)}
	})
	restart("--all")
	c.Via("n1").CLI("cluster", "upgrade")
	restart("--all")
}

// awaitDirectRoutes waits until no node uses a relay, as one may after a start on a busy machine. The return
// from a relay cuts the requests that pass through it.
func awaitDirectRoutes(c *harness.Cluster) {
	for _, name := range c.Names() {
		await.True(c, name+" reaches the leader directly", func() bool {
			log := c.NodeLog(name)
			return strings.LastIndex(log, "using a relay") <= strings.LastIndex(log, "directly again")
		})
	}
}

// oneConnection sends all requests over one connection. A Transport would hide its loss, and on a busy
// machine it also discards connections that work.
type oneConnection struct {
	net.Conn
	responses *bufio.Reader
}

func (c oneConnection) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := errors.Join(c.SetDeadline(time.Now().Add(await.Timeout)), r.Write(c)); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.responses, r)
}
