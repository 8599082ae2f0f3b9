//go:build integration

package upgrade

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// Tokens are revoked and routes change at every step, so each kind of node follows each kind of leader.
func TestUpgradeKeepsStoredTokensAndRoutes(t *testing.T) {
	t.Parallel()
	old, now := buildReleased(t), machine.Program(t, "cmd/supnode")
	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens.yaml")
	entries := "- {name: root, role: admin, token: the-admin-secret}\n"
	for step := range 4 {
		entries += fmt.Sprintf("- {name: t%d, role: viewer, token: the-secret-of-t%[1]d}\n", step)
	}
	expect.NoError(t, os.WriteFile(tokens, []byte(entries), 0o600))
	c := harness.New(t, harness.Config{Binary: old, Nodes: 5, Servers: 3, Settings: "{admin: {tokens_file: " + tokens + "}}"})
	install := func(name, binary string) {
		c.Node(name).Binary = filepath.Join(dir, name)
		os.Remove(c.Node(name).Binary)
		c.Must(os.Symlink(binary, c.Node(name).Binary))
	}
	https := map[string]string{}
	for _, name := range c.Names() {
		install(name, old)
		https[name] = machine.Addr()
		c.Must(c.Node(name).Configure(fmt.Sprintf("routes: {http: %q, https: %q, acme: {directory: self-signed}}", machine.Addr(), https[name])))
	}
	c.StartNodes(c.Names()...)
	self, err := os.Executable()
	c.Must(err)

	const root = "export SUPNODE_TOKEN=the-admin-secret; "
	step, backend := -1, machine.Addr()
	_, port, _ := net.SplitHostPort(backend)
	check := func(name string) {
		await.Nil(t, "the route on "+name, func() error { return visit(https[name], fmt.Sprintf("v%d.test", step)) })
		if name > "n3" {
			c.Via(name).Refuses(root+"supnode ps", "is an agent")
			return
		}
		c.Via(name).Run(root + "supnode raft peers")
		c.Via(name).Refuses(fmt.Sprintf("SUPNODE_TOKEN=the-secret-of-t%d supnode raft peers", step), "unknown token")
	}
	change := func(leader string) {
		step++
		c.Write("app.yaml", fmt.Sprintf(`{name: app, children: [{id: web, selector: {node: n5}, on_disconnect: keep, command: %q,
  env: {%s: %q}, port: %s, ready: {tcp: %[3]q}, route: v%[5]d.test}]}`, self, serveEnv, backend, port, step))
		c.Via(leader).Await(root+"supnode raft transfer-leadership "+leader, "is the leader")
		c.Via(leader).Run(root + fmt.Sprintf("supnode token rm t%d && supnode apply --watch 0 app.yaml", step))
		for _, name := range c.Names() {
			check(name)
		}
	}
	upgrade := func(names ...string) {
		for _, name := range names {
			install(name, now)
			c.Via("n3").Run(root + "supnode nodes restart " + name)
			check(name)
		}
	}
	change("n3")
	upgrade("n4", "n1")
	change("n3")
	change("n1")
	upgrade("n2", "n3", "n5")
	c.Via("n1").Run(root + "supnode cluster upgrade")
	change("n2")

	c.Kill("n2", "n3", "n4")
	c.Via("n1").Run(root + "supnode logs app --timeout 1s")
	c.Kill("n1")
	for _, name := range []string{"n1", "n4"} {
		c.Must(c.Node(name).Start())
		check(name)
	}
}

// visit requests the page of a host from the node that serves HTTPS at addr.
func visit(addr, host string) error {
	req, err := http.NewRequest(http.MethodGet, "https://"+addr, nil)
	if err != nil {
		return err
	}
	req.Host = host
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: host, InsecureSkipVerify: true}}
	res, err := (&http.Client{Transport: transport, Timeout: await.Timeout}).Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return errors.New(res.Status)
	}
	return nil
}
