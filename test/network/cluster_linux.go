package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

const (
	servers  = 3
	agent    = servers // index of the only agent
	children = 8
)

var names = []string{"n1", "n2", "n3", "n4"}

// settings move a node from loopback to the emulated network.
const settings = `cluster:
  servers: [{name: n1, addr: "%[3]s:7101"}, {name: n2, addr: "%[4]s:7101"}, {name: n3, addr: "%[5]s:7101"}]
rpc: {listen: "%[2]s:7101", advertise: null, tls: {ca: ca.pem, cert: %[1]s.pem, key: %[1]s-key.pem}}
admin: {listen: "off", socket: ./%[1]s.sock}
exec: {volumes: ./%[1]s-volumes}
`

// testbed is a cluster on an emulated network. It is controlled through Unix sockets, which the
// network faults do not affect.
type testbed struct {
	*network
	dir   string
	ttl   time.Duration
	nodes *cluster.Cluster
	lost  string                  // the node whose children are expected to stop
	abort context.CancelCauseFunc // ends the scenario when a node exits by itself
}

func (t *testbed) start(ctx context.Context, binary string) (err error) {
	if out, err := exec.Command(binary, append([]string{"tls", "init", "--dir", t.dir}, names...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("create certificates: %w: %s", err, out)
	}
	t.nodes, err = cluster.New(cluster.Config{Binary: binary, Dir: t.dir, Nodes: len(names), Allow: []string{"/bin/sh"},
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: t.ttl}, FastFailover: "loopback",
		OnExit: func(exit *cluster.ExitError) { t.abort(exit) }})
	if err != nil {
		return err
	}
	for i, name := range names {
		n := t.nodes.Node(name)
		n.Wrapper = []string{"nsenter", "--net=" + t.hosts[i].namespace}
		if err := os.Mkdir(filepath.Join(t.dir, name+"-volumes"), 0o755); err != nil {
			return err
		}
		if err := n.Configure(fmt.Sprintf(settings, name, address(i), address(0), address(1), address(2))); err != nil {
			return err
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := t.ready(ctx); err != nil {
		return err
	}
	var specs []string
	for i := range children {
		specs = append(specs, fmt.Sprintf(`{"id": "w%d", "behavior": "exec", "args": [{"command": "/bin/sh", "args": ["-c", %q, %q]}]}`,
			i, `echo "$SUPNODE_NODE $$" | tee -a "$0"; exec sleep 3600`, filepath.Join(t.dir, "starts")))
	}
	manifest := `{"name": "pool", "selector": "round_robin", "children": [` + strings.Join(specs, ",") + `]}`
	if _, err := t.request(ctx, 0, "POST", "/v1/supervisors", manifest); err != nil {
		return err
	}
	return t.settle(ctx)
}

func (t *testbed) stop() {
	if t.nodes != nil {
		_ = t.nodes.Close() // fails only if /proc is unreadable
	}
	t.close()
}

func (t *testbed) request(ctx context.Context, node int, method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(t.dir, names[node]+".sock"))
	}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s on %s: %s", method, path, names[node], out)
	}
	return out, err
}

// ready waits for all healthy nodes to be ready.
func (t *testbed) ready(ctx context.Context) error {
	return cluster.Until(ctx, "nodes to connect", func(ctx context.Context) error {
		for i, name := range names {
			if _, err := t.request(ctx, i, "GET", "/readyz", ""); err != nil && name != t.lost {
				return err
			}
		}
		return nil
	})
}

// settle waits until all children run on healthy nodes and those are ready.
func (t *testbed) settle(ctx context.Context) error {
	return errors.Join(t.ready(ctx), cluster.Until(ctx, "all children to run", func(context.Context) error {
		if running, _ := t.count(); running != children {
			return fmt.Errorf("%d of %d are running", running, children)
		}
		return nil
	}))
}

// count inspects every child process that was started on a healthy node.
func (t *testbed) count() (running, killed int) {
	starts, _ := os.ReadFile(filepath.Join(t.dir, "starts")) // missing until the first start
	for line := range strings.Lines(string(starts)) {
		var node string
		var pid int
		if _, err := fmt.Sscan(line, &node, &pid); err != nil || node == t.lost {
			continue
		}
		if p, ok := proc.Get(pid); ok && !p.Gone() {
			running++
		} else {
			killed++
		}
	}
	return running, killed
}

func (t *testbed) leader(ctx context.Context) (leader int, term uint64, err error) {
	err = cluster.Until(ctx, "a leader", func(ctx context.Context) error {
		for i := range servers {
			var s cluster.Status
			if out, err := t.request(ctx, i, "GET", "/v1/status", ""); err == nil && json.Unmarshal(out, &s) == nil && s.Role == "leader" {
				leader, term = slices.Index(names, s.Node), s.Term
				return nil
			}
		}
		return errors.New("no server is the leader")
	})
	return leader, term, err
}

var advicePattern = regexp.MustCompile(`cluster set lease_ttl=(\w+)`)

// advice returns the lease_ttl that the agent first recommended in its log, or "-".
func (t *testbed) advice() string {
	log, _ := os.ReadFile(filepath.Join(t.dir, names[agent]+".log"))
	if m := advicePattern.FindSubmatch(log); m != nil {
		return string(m[1])
	}
	return "-"
}
