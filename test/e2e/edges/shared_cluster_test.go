//go:build integration

package edges

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// testCluster is a three-node cluster whose supervisor "steady" has a child on each node: c1 on n1, and so
// on.
type testCluster struct {
	*cluster.Cluster
	client *cluster.Client
}

// start starts the nodes and the supervisor steady.
func (w *testCluster) start() error {
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	defer cancel()
	if err := w.Start(ctx); err != nil {
		return errors.Join(err, w.tails())
	}
	children := []map[string]any{}
	for _, name := range w.Names() {
		children = append(children, map[string]any{"id": "c" + name[1:], "behavior": "exec", "selector": map[string]any{"node": name},
			"args": []any{map[string]any{"command": "/bin/sleep", "args": []string{"1000"}}}})
	}
	return w.client.StartSupervisor(ctx, map[string]any{"name": "steady", "children": children}, "steady")
}

// tails is the end of each node's log, as an error.
func (w *testCluster) tails() error {
	var errs []error
	for _, name := range w.Names() {
		errs = append(errs, fmt.Errorf("---- %s\n%s", name, w.Node(name).Tail(20)))
	}
	return errors.Join(errs...)
}

// startCluster starts a cluster for one test. prepare, unless nil, is called for each node first.
func startCluster(t *testing.T, prepare func(*testCluster, *cluster.Node)) *testCluster {
	t.Helper()
	c := harness.New(t, harness.Config{Binary: program})
	w := &testCluster{c.Cluster, c.API}
	if prepare != nil {
		for _, name := range w.Names() {
			prepare(w, w.Node(name))
		}
		t.Cleanup(func() { // before the disks that prepare has mounted are removed
			for _, name := range w.Names() {
				_ = w.Node(name).Kill() // it may have exited
			}
		})
	}
	c.Must(w.start())
	return w
}

// serverList returns a value for cluster.servers, in which addr chooses each server's address.
func (w *testCluster) serverList(addr func(*cluster.Node) string) string {
	var servers []string
	for _, name := range w.Names() {
		servers = append(servers, fmt.Sprintf("{name: %s, addr: %q}", name, addr(w.Node(name))))
	}
	return "[" + strings.Join(servers, ", ") + "]"
}

// incarnations returns the incarnations of steady's children on the named nodes, or by default on all.
func (w *testCluster) incarnations(t *testing.T, nodes ...string) map[string]string {
	t.Helper()
	children, err := w.client.Children(within(t), "steady")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, c := range children {
		if len(nodes) == 0 || slices.Contains(nodes, c.Node) {
			out[c.ID] = fmt.Sprintf("%s on %s, incarnation %d", c.Status, c.Node, c.Incarnation)
		}
	}
	return out
}

// undisturbed records the children on the given nodes, and returns a function that checks that none
// has restarted.
func (w *testCluster) undisturbed(t *testing.T, nodes ...string) func() {
	t.Helper()
	before := w.incarnations(t, nodes...)
	return func() {
		t.Helper()
		if diff := cmp.Diff(before, w.incarnations(t, nodes...)); diff != "" {
			t.Errorf("children were disturbed:\n%s\n%v", diff, w.tails())
		}
	}
}

// url is a node's admin address with a path.
func (w *testCluster) url(node, path string) string { return "http://" + w.Node(node).Admin + path }

// answer is an HTTP response.
type answer struct {
	status int
	header http.Header
	body   string
}

// into decodes the answer.
func (a answer) into(t *testing.T, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(a.body), v); err != nil {
		t.Fatalf("%v: %s", err, a.body)
	}
}

// problem is the body of an error response.
type problem struct {
	Code, Detail string
	Bound        int64
	Errors       []struct{ Location, Message string }
}

// ask sends one request to an address; headers are "Name: value".
func ask(t *testing.T, method, url, body string, headers ...string) answer {
	t.Helper()
	a, err := try(within(t), method, url, body, headers...)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func try(ctx context.Context, method, url, body string, headers ...string) (answer, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return answer{res.StatusCode, res.Header, string(b)}, err
}

// The cluster that non-destructive tests share.
var (
	shared   *testCluster
	sharedIn string
	build    sync.Once
	broken   error
)

func sharedCluster(t *testing.T) *testCluster {
	t.Helper()
	build.Do(func() {
		if sharedIn, broken = os.MkdirTemp("", "supnode-town-"); broken != nil {
			return
		}
		var c *cluster.Cluster
		if c, broken = cluster.New(harness.Defaults(harness.Config{Binary: program, Dir: sharedIn})); broken == nil {
			shared = &testCluster{c, c.Client()}
			broken = shared.start()
		}
	})
	if broken != nil {
		t.Fatal(broken)
	}
	return shared
}

// closeSharedCluster stops the shared cluster, which must still be healthy.
func closeSharedCluster() error {
	if sharedIn != "" {
		defer os.RemoveAll(sharedIn)
	}
	if shared == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	defer cancel()
	errs := []error{shared.Stop(ctx)}
	trouble, err := shared.Trouble()
	errs = append(errs, err)
	for _, line := range trouble {
		errs = append(errs, errors.New(line))
	}
	left, err := shared.Left()
	errs = append(errs, err)
	for _, line := range left {
		errs = append(errs, errors.New("left behind: "+line))
	}
	shared.client.Close()
	return errors.Join(append(errs, shared.Close())...)
}
