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
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

// testCluster is a three-node cluster whose supervisor "steady" has a child on each node: c1 on n1, and so
// on.
type testCluster struct {
	*cluster.Cluster
	client *cluster.Client
}

// newCluster starts a cluster with fast_failover. change may edit each node's config file first.
func newCluster(dir string, change func(name, text string) string) (*testCluster, error) {
	c, err := cluster.New(cluster.Config{Binary: program, Dir: dir, Nodes: 3, FastFailover: "loopback", Allow: []string{"/**"},
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: machine.Stretch(3 * time.Second)}})
	if err != nil {
		return nil, err
	}
	for _, name := range c.Names() {
		n := c.Node(name)
		text, err := os.ReadFile(n.File)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		if change != nil {
			text = []byte(change(name, string(text)))
		}
		if err := os.WriteFile(n.File, text, 0o600); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	w := &testCluster{Cluster: c, client: c.Client()}
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, w.tails(), w.Close())
	}
	children := []map[string]any{}
	for _, name := range c.Names() {
		children = append(children, map[string]any{"id": "c" + name[1:], "behavior": "exec", "selector": map[string]any{"node": name},
			"args": []any{map[string]any{"command": "/bin/sleep", "args": []string{"1000"}}}})
	}
	if err := w.client.StartSupervisor(ctx, map[string]any{"name": "steady", "children": children}, "steady"); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// tails is the end of each node's log, as an error.
func (w *testCluster) tails() error {
	var errs []error
	for _, name := range w.Names() {
		errs = append(errs, fmt.Errorf("---- %s\n%s", name, w.Node(name).Tail(20)))
	}
	return errors.Join(errs...)
}

// startCluster starts a cluster for one test.
func startCluster(t *testing.T, change func(name, text string) string) *testCluster {
	t.Helper()
	w, err := newCluster(t.TempDir(), change)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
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
		if sharedIn, broken = os.MkdirTemp("", "supnode-town-"); broken == nil {
			shared, broken = newCluster(sharedIn, nil)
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
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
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
