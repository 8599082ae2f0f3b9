//go:build integration

package upgrade

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/mockapi"
)

// nestedObjects uses every field of the objects in a spec that have their own decoders.
const nestedObjects = `name: shop
selector: spread
restart_intensity: {exceeded: wait}
backups:
  data: {method: command, command: [/bin/true], child: db, path: a, every: 1h, keep: 72h}
  files: {method: pause, max_pause: 5s}
children:
  - {id: db, command: /bin/sleep, args: ["1000"], volumes: [data, files]}
  - id: web
    command: %q
    env: {%s: %q}
    selector: {node: n1, fallback: random}
    publish: {listen: %q, port: %[5]s, nodes: [n1], proxy_protocol: true}
    route: {hosts: [shop.test], path: /, port: %[5]s, tls: "off", nodes: [n1], response_timeout: 5s, redirect_from: [www.shop.test], sticky: true}
`

func TestLastReleaseOperatesACurrentCluster(t *testing.T) {
	t.Parallel()
	released := buildReleased(t)
	c := one(t, machine.Program(t, "cmd/supnode"), cluster.LastRelease.Format)
	ctx := deadline(t)
	c.Must(c.Start(ctx))
	shellFor := func(addr string) *harness.Shell {
		return harness.NewShell(t, c.Dir, func() []string { return []string{"BINARY=" + released, "SUPNODE_ADDR=" + addr} })
	}
	self, err := os.Executable()
	c.Must(err)
	backend := machine.Addr()
	_, port, _ := net.SplitHostPort(backend)
	manifest := fmt.Sprintf(nestedObjects, self, serveEnv, backend, machine.Addr(), port)
	shell := shellFor("http://" + c.Node("n1").Admin)
	shell.CLI("apply", c.Write("shop.yaml", manifest))
	for _, line := range []string{"ps", "status", "show shop", "show shop/web", "sup export shop", "history shop", "events"} {
		shell.Run("supnode " + line)
	}
	shell.Run("supnode run --from shop/web -- /bin/echo hello", "hello")
	c.Write("shop.yaml", manifest+"  - {id: worker, command: /bin/false, backoff: {}}\n")
	shell.Refuses("supnode apply shop.yaml --watch 20s", "exit status 1")

	// No single cluster can have every field of every answer, so those answers are generated.
	var doc mockapi.Document
	client := c.Client()
	defer client.Close()
	_, err = client.Do(ctx, http.MethodGet, "/openapi.json", nil, nil, &doc, "")
	c.Must(err)
	shell = shellFor(doc.Serve(t, mockapi.Additions{}))
	for _, line := range mockapi.Commands {
		shell.Run("supnode " + line)
	}
}
