package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// serveWeb is a command. It answers / with its identity, and passes /checkpoint to its child socket.
func serveWeb() {
	socket := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", os.Getenv("SUPNODE_CHILD_SOCKET"))
	}}}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Println("request", r.URL.RawQuery)
		fmt.Fprint(w, os.Getpid(), " ", os.Getenv("SUPNODE_INCARNATION"))
	})
	http.HandleFunc("/slow", func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(30 * time.Millisecond) // so that a stop is likely to come in the middle
		fmt.Fprint(w, os.Getpid())
	})
	http.HandleFunc("/file", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, r.URL.Query().Get("path")) })
	http.HandleFunc("/via", func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(5 * time.Millisecond) // so that a restart is likely to begin in the middle
		body, err := (&web{published: r.URL.RawQuery}).try("/")
		if err != nil {
			body = err.Error()
		}
		fmt.Fprint(w, body)
	})
	http.HandleFunc("/dir", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Getenv("BUNDLE_DIR")) })
	http.HandleFunc("/checkpoint", func(w http.ResponseWriter, r *http.Request) {
		put, _ := http.NewRequest(http.MethodPut, "http://node/checkpoint", strings.NewReader(r.URL.RawQuery))
		answer, err := socket.Do(put)
		if err == nil {
			answer.Body.Close()
			answer, err = socket.Get("http://node/checkpoint")
		}
		if err != nil {
			fmt.Fprint(w, err)
			return
		}
		defer answer.Body.Close()
		io.Copy(w, answer.Body)
	})
	panic(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}

// host is a node whose binary is installed as a symbolic link.
type host struct {
	*process.Process
	*harness.Shell
	t                *testing.T
	name, rpc, admin string
	server           string // the address of n1, the only server
}

// newHost writes the config of a node. It is an agent if server is not nil.
func newHost(t *testing.T, name string, server *host) *host {
	h := &host{t: t, name: name, rpc: machine.Addr(), admin: machine.Addr()}
	binary := harness.Supnode(t)
	h.Shell = harness.NewShell(t, t.TempDir(), func() []string { return []string{"BINARY=" + binary, "SUPNODE_ADDR=" + h.admin} })
	if h.server = h.rpc; server != nil {
		h.server = server.rpc
	}
	h.install(binary)
	// The long lease keeps a busy machine from restarting the commands.
	h.Write("node.yaml", fmt.Sprintf(`node: {name: %s, data_dir: data}
cluster: {servers: [{name: n1, addr: %q}], lease_ttl: 15s}
rpc: {listen: %q}
admin: {listen: %q}
exec: {enabled: true, allow: ["/**"], uploads: uploads, cgroup: "off"}
`, name, h.server, h.rpc, h.admin))
	return h
}

// configure merges settings, formatted like fmt.Sprintf, into the config file.
func (h *host) configure(settings string, args ...any) {
	h.Helper()
	h.Must(cluster.Configure(h.Path("node.yaml"), fmt.Sprintf(settings, args...)))
}

func (h *host) install(binary string) {
	os.Remove(h.Path("supnode"))
	h.Must(os.Symlink(binary, h.Path("supnode")))
}

// start starts the node, with the words of prefix before its command line.
func (h *host) start(prefix ...string) *host {
	h.launch(prefix...)
	h.Ready(h.admin)
	return h
}

// launch is like start, but does not wait until the node is ready.
func (h *host) launch(prefix ...string) {
	args := append(prefix, h.Path("supnode"), "start", "--config", h.Path("node.yaml"))
	h.Process = process.Start(h.t, exec.Command(args[0], args[1:]...))
	h.t.Cleanup(func() {
		if h.t.Failed() {
			h.t.Logf("the log of %s:\n%s", h.name, h.Said())
		}
		h.Kill()
		await.Nil(h.t, "the guardian exits", func() error {
			lock, err := os.Open(h.Path("data/guardian.lock"))
			if err != nil {
				return nil
			}
			defer lock.Close()
			return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		})
	})
}

func (h *host) node(name string) (info sup.NodeInfo) {
	h.Must(json.Unmarshal([]byte(h.CLI("nodes", "show", name, "-o", "json")), &info))
	return info
}

// web is a running serveWeb.
type web struct {
	t         *testing.T
	published string
	identity  string
}

// startWeb runs serveWeb on a node, with more fields, and publishes it on h.
func (h *host) startWeb(node, fields string) *web {
	return h.publishWeb("app", node, machine.Addr(), fields)
}

func (h *host) publishWeb(supervisor, node, listen, fields string) *web {
	w := &web{t: h.t, published: listen}
	self, err := os.Executable()
	h.Must(err)
	_, port, _ := net.SplitHostPort(machine.Addr())
	h.Write("app.yaml", fmt.Sprintf(`name: %s
restart_intensity: {exceeded: wait}
children:
  - {id: web, command: %q, env: {ROLE: web}, selector: {node: %s}, init_timeout: 2m, port: %s,
     ready: {tcp: "127.0.0.1:${PORT}"}, publish: {listen: %q, nodes: [%s]}, %s}
`, supervisor, self, node, port, w.published, h.name, fields))
	h.CLI("apply", "app.yaml")
	await.Nil(h.t, "the published port", func() (err error) { w.identity, err = w.try("/"); return err })
	return w
}

// try sends a request on a new connection.
func (w *web) try(path string) (string, error) {
	client := http.Client{Timeout: await.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + w.published + path)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	return string(body), err
}

func (w *web) expect(path, want string) {
	w.t.Helper()
	if got, err := w.try(path); got != want || err != nil {
		w.t.Errorf("GET %s returned %q, %v; want %q", path, got, err, want)
	}
}

// unchanged checks that the first process still answers.
func (w *web) unchanged() {
	w.t.Helper()
	w.expect("/", w.identity)
}
