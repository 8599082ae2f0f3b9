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
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

const (
	servers  = 3
	agent    = servers // index of the only agent
	children = 8
)

var names = []string{"n1", "n2", "n3", "a1"}

const configFile = `node: {name: %[1]s, data_dir: ./%[1]s}
cluster:
  lease_ttl: %[2]s
  servers: [{name: n1, addr: "%[4]s:7101"}, {name: n2, addr: "%[5]s:7101"}, {name: n3, addr: "%[6]s:7101"}]
rpc: {listen: "%[3]s:7101", tls: {ca: ca.pem, cert: %[1]s.pem, key: %[1]s-key.pem}}
admin: {listen: "off", socket: ./%[1]s.sock}
exec: {enabled: true, allow: [/bin/sh]}
`

// testbed is a cluster on an emulated network. It is controlled through Unix sockets, which the
// network faults do not affect.
type testbed struct {
	*network
	dir   string
	ttl   time.Duration
	nodes []*exec.Cmd
	lost  string // the node whose children are expected to stop
}

func (t *testbed) start(ctx context.Context, binary string) error {
	if out, err := exec.Command(binary, append([]string{"tls", "init", "--dir", t.dir}, names...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("create certificates: %w: %s", err, out)
	}
	for i, name := range names {
		base := filepath.Join(t.dir, name)
		config := fmt.Appendf(nil, configFile, name, t.ttl, address(i), address(0), address(1), address(2))
		log, err := os.Create(base + ".log")
		if err := errors.Join(err, os.WriteFile(base+".yaml", config, 0o600)); err != nil {
			return err
		}
		cmd := exec.Command(binary, "start", "--config", base+".yaml")
		cmd.Dir, cmd.Stdout, cmd.Stderr = t.dir, log, log
		if err := errors.Join(t.hosts[i].start(cmd), log.Close()); err != nil {
			return err
		}
		t.nodes = append(t.nodes, cmd)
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
	for _, cmd := range t.nodes {
		_ = cmd.Process.Kill() // its guardian kills the children
		_ = cmd.Wait()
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
