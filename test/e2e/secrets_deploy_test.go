//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

const shopManifest = `name: shop
children:
  - id: web
    bundle: ./dist   # a directory, tar or zip archive, or one file
    command: ./web
    args: [--config, "${FILES_DIR}/web.conf"]
    secrets: {DB_PASSWORD: shop-db}
    files:
      web.conf: {from: ./web.conf, expand: true}
      motd: {content: hello}
      key.pem: {secret: shop-tls-key}
`

// webProgram prints what it received, with hashes in place of secrets.
const webProgram = `#!/bin/sh
hash() { sha256sum | cut -c1-12; }
echo "VERSION $(head -1 "$2") $(cat "$FILES_DIR/motd")" \
  "env=$(printf %s "$DB_PASSWORD" | hash) config=$(tail -1 "$2" | hash) key=$(hash < "$FILES_DIR/key.pem")"
exec sleep 1000
`

// isolateHost gives a host its own /run and its own directory at local, and hides the files of the
// other hosts and of the client.
const isolateHost = `set -e
mount --bind "hosts/$1" local
mount -t tmpfs -o nosuid,nodev,noexec none /run
for dir in hosts client /dev/shm; do mount -t tmpfs none "$dir"; done
shift; exec "$@"
`

const isolatedSettings = `node: {data_dir: local/data}
exec: {allow: null, uploads: local/uploads}
secrets: {key_file: local/key}
`

// isolatedHosts are three servers that share no data, and their client.
type isolatedHosts struct {
	*harness.Cluster
	responses strings.Builder // everything that the client has seen
}

func startIsolatedHosts(t *testing.T) *isolatedHosts {
	if out, err := exec.Command("unshare", "--mount", "mount", "-t", "tmpfs", "none", "/run").CombinedOutput(); err != nil {
		t.Skipf("needs unshare and root (CAP_SYS_ADMIN) for mount namespaces: %v %s", err, out)
	}
	h := &isolatedHosts{Cluster: harness.New(t, harness.Config{LogLevel: "debug", Settings: isolatedSettings})}
	h.Write("local/.keep", "")
	h.Write("client/shop.yaml", shopManifest)
	for _, name := range h.Names() {
		dir := h.Path("hosts/" + name)
		h.Must(os.MkdirAll(dir, 0o755))
		writeKeys(t, dir+"/key", "shared")
		h.Node(name).Wrapper = []string{"unshare", "--mount", "sh", "-c", isolateHost, "sh", name}
	}
	h.StartNodes(h.Names()...)
	return h
}

// onClient runs a supnode command on the client and records its output.
func (h *isolatedHosts) onClient(stdin, line string) (string, error) {
	out, err := h.Try("cd client; printf %s '" + stdin + "' | supnode " + line)
	h.responses.WriteString(out + "\n")
	return out, err
}

func (h *isolatedHosts) run(stdin, line string) string {
	h.Helper()
	out, err := h.onClient(stdin, line)
	if err != nil {
		h.Fatalf("supnode %s: %v\n%s", line, err, out)
	}
	h.Logf("supnode %s\n%s", line, out)
	return out
}

const tlsKey = "-----BEGIN-----\nprivate-5eaf00d-key\n-----END-----\n"

// awaitWeb waits until the app runs in a version with a password, and returns its host.
func (h *isolatedHosts) awaitWeb(version, password string) string {
	h.Helper()
	var web sup.ChildInfo
	await.Nil(h, version+" runs", func() error {
		shown, _ := h.onClient("", "children show shop web -o json")
		if json.Unmarshal([]byte(shown), &web) != nil || web.Status != sup.StatusRunning || !h.Node(string(web.Node)).Running() {
			return fmt.Errorf("not running on a live host: %s", shown)
		}
		want := fmt.Sprintf("%s node=%s hello env=%s config=%s key=%s", version, web.Node,
			fingerprint(password), fingerprint(password+"\n"), fingerprint(tlsKey))
		if got, _ := h.onClient("", "logs shop/web --tail 1"); got != want {
			return fmt.Errorf("printed %q, want %q", got, want)
		}
		return nil
	})
	return string(web.Node)
}

// readEverything requests every documented GET route of a host.
func (h *isolatedHosts) readEverything(addr string) {
	client := http.Client{Timeout: await.Timeout}
	defer client.CloseIdleConnections()
	get := func(path string) []byte {
		response := must(client.Get("http://" + addr + path))
		defer response.Body.Close()
		body := must(io.ReadAll(response.Body))
		h.responses.Write(body)
		return body
	}
	var api struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(get("/openapi.json"), &api); err != nil || api.Paths["/v1/secrets"] == nil {
		h.Fatalf("the API has %d paths: %v", len(api.Paths), err)
	}
	for path, methods := range api.Paths {
		if methods["get"] != nil {
			get(strings.NewReplacer("{sup}", "shop", "{child}", "web", "{name}", "shop-db", "{node}", "n1").Replace(path))
		}
	}
}

// An app that exists only on the client survives the loss of a host, a rotation, a second version and
// a rollback, and its secrets appear nowhere.
func TestDeployFromTheClient(t *testing.T) {
	t.Parallel()
	h := startIsolatedHosts(t)
	build := func(version string) { h.Write("client/dist/web", strings.Replace(webProgram, "VERSION", version, 1)) }
	build("v1")
	h.Write("client/web.conf", "node=${SUPNODE_NODE}\n${DB_PASSWORD}\n")
	h.run(firstValue+"\n", "secrets put shop-db")
	for _, line := range []string{"apply --dry-run shop.yaml", "apply shop.yaml"} {
		if out, err := h.onClient("", line); err == nil || !strings.Contains(out, `secret "shop-tls-key" does not exist`) {
			t.Errorf("%s without a secret: %v\n%s", line, err, out)
		}
	}
	h.run(tlsKey, "secrets put shop-tls-key")
	h.run("", "apply shop.yaml")
	lost := h.awaitWeb("v1", firstValue)

	h.Kill(lost)
	h.awaitWeb("v1", firstValue)

	h.run(secondValue+"\n", "secrets put shop-db --restart")
	h.awaitWeb("v1", secondValue)

	build("v2")
	if plan, _ := h.onClient("", "apply --dry-run shop.yaml"); !strings.Contains(plan, "upload") || !strings.Contains(plan, "restart") {
		t.Errorf("the dry run printed:\n%s", plan)
	}
	h.run("", "apply shop.yaml")
	h.awaitWeb("v2", secondValue)

	if err := os.RemoveAll(h.Path("client/dist")); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"sup rollback shop 1", "sup history shop"} {
		if out := h.run("", line); !strings.Contains(out, "bundle") || strings.Contains(out, "args") {
			t.Errorf("%s does not name the changed field:\n%s", line, out)
		}
	}
	h.awaitWeb("v1", secondValue)

	h.run("", "snapshot save backup")
	for _, name := range h.Others(lost) {
		h.readEverything(h.Node(name).Admin)
	}
	h.Write("client/responses", h.responses.String())
	wantNowhere(t, h.Path("."), firstValue, secondValue, "private-5eaf00d-key") // includes the logs of the nodes
}
