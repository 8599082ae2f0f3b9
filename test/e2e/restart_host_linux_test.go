//go:build integration

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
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
	http.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for ; r.Context().Err() == nil; time.Sleep(50 * time.Millisecond) {
			fmt.Fprint(w, ":\n")
			http.NewResponseController(w).Flush()
		}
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
	panic(http.ListenAndServe(cmp.Or(os.Getenv("LISTEN_HOST"), "127.0.0.1")+":"+os.Getenv("PORT"), nil))
}

// host is a node whose binary is installed as a symbolic link. Its scripts talk only to that node.
type host struct {
	*cluster.Node
	*harness.Shell
	t       *testing.T
	cluster *harness.Cluster
	name    string
}

// newHost prepares n1 as the only server of a new cluster, or n2 or n3 as an agent of server.
func newHost(t *testing.T, name string, server *host) *host {
	if server != nil {
		return hostOf(t, server.cluster, name)
	}
	return hostOf(t, newRestartCluster(t, 1), name)
}

// newRestartCluster prepares three nodes. The long lease keeps a busy machine from restarting the commands.
func newRestartCluster(t *testing.T, servers int) *harness.Cluster {
	return harness.New(t, harness.Config{Servers: servers, Timing: harness.Lease(500*time.Millisecond, 15*time.Second),
		ShutdownTimeout: 30 * time.Second, Settings: `exec: {cgroup: "off"}`})
}

func hostOf(t *testing.T, c *harness.Cluster, name string) *host {
	h := &host{Node: c.Node(name), t: t, cluster: c, name: name}
	h.Shell = harness.NewShell(t, c.Dir, func() []string { return []string{"BINARY=" + c.Binary, "SUPNODE_ADDR=" + h.Admin} })
	h.Binary = filepath.Join(t.TempDir(), "supnode")
	h.install(c.Binary)
	h.configure("exec: {uploads: uploads-%s}", name)
	return h
}

// configure merges settings, formatted like fmt.Sprintf, into the config file.
func (h *host) configure(settings string, args ...any) {
	h.Helper()
	h.Must(h.Configure(fmt.Sprintf(settings, args...)))
}

func (h *host) install(binary string) {
	os.Remove(h.Binary)
	h.Must(os.Symlink(binary, h.Binary))
}

// start starts the node, with the words of wrapper before its command line.
func (h *host) start(wrapper ...string) *host {
	h.Wrapper = wrapper
	h.Cleanup(h.killAndAwaitGuardian)
	h.cluster.StartNodes(h.name)
	return h
}

// killAndAwaitGuardian checks that the guardian exits with its node, also after restarts in place.
func (h *host) killAndAwaitGuardian() {
	_ = h.Kill() // the node may have exited
	await.Nil(h.t, "the guardian exits", func() error {
		lock, err := os.Open(filepath.Join(h.Data, "guardian.lock"))
		if err != nil {
			return nil
		}
		defer lock.Close()
		return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
}

func (h *host) pid() int {
	h.Helper()
	pid, running := h.PID()
	if !running {
		h.Fatalf("%s is not running", h.name)
	}
	return pid
}

func (h *host) awaitLog(words string) {
	h.Helper()
	await.Nil(h.t, "the log of "+h.name, func() error { return harness.Lacks(h.cluster.NodeLog(h.name), words) })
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
	client := http.Client{Timeout: await.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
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
