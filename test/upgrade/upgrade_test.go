//go:build integration

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// serveEnv makes the test binary an HTTP server at the address in that variable.
const serveEnv = "TEST_SERVE_HTTP"

func init() {
	if addr := os.Getenv(serveEnv); addr != "" {
		panic(http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, os.Getenv("SUPNODE_NODE"))
		})))
	}
}

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// buildReleased compiles the last release, which takes minutes with an empty build cache.
func buildReleased(t *testing.T) string {
	t.Helper()
	path, err := machine.BuildOnce(cluster.LastRelease.Commit, cluster.LastRelease.Build)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// deadline limits the rest of a test. Call it after all builds, and after the cluster is prepared.
func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(await.Context(t), 2*await.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// A cluster upgrades node by node with commands running, and can downgrade until the upgrade is
// finalized. Afterwards the old version exits with an explanation (E1, E2).
func TestRollingUpgradeAndDowngrade(t *testing.T) {
	t.Parallel()
	old, now := buildReleased(t), harness.Supnode(t)
	c := harness.Start(t, harness.Config{Binary: old})
	ctx := deadline(t)
	client := c.Client()
	defer client.Close()
	var started []string
	start := func() { // through any node, and all that were started before must still run
		t.Helper()
		name := fmt.Sprintf("s%d", len(started))
		expect.NoError(t, client.StartSupervisor(ctx, map[string]any{"name": name, "children": []any{
			map[string]any{"id": "w", "behavior": "exec", "args": []any{map[string]any{"command": "/bin/sleep", "args": []string{"1000"}}}}}}, name))
		started = append(started, name)
		await.Nil(t, "all children to run", func() error {
			for _, s := range started {
				children, err := client.Children(ctx, s)
				if err != nil {
					return err
				}
				if len(children) != 1 || children[0].Status != "running" {
					return fmt.Errorf("%s: %+v", s, children)
				}
			}
			return nil
		})
	}
	put := func(name, binary string) {
		t.Helper()
		n := c.Node(name)
		if err := n.Term(); err != nil && !errors.Is(err, cluster.ErrNotRunning) {
			t.Fatal(err)
		}
		if status, err := n.Wait(ctx); err != nil || status != 0 {
			t.Fatalf("%s exited with status %d, %v", name, status, err)
		}
		n.Binary = binary
		expect.NoError(t, n.Start())
		expect.NoError(t, c.Ready(ctx, name))
		start()
	}
	upgrade := func(at string) error {
		return client.Once(ctx, "http://"+c.Node(at).Admin, http.MethodPost, "/v1/cluster/upgrade", nil, nil, nil, "")
	}
	refused := func(err error, words string) {
		t.Helper()
		if p := (*cluster.Problem)(nil); !errors.As(err, &p) || p.Code != "older_nodes" || !strings.Contains(p.Detail, words) {
			t.Fatalf("%v, want older_nodes with %q", err, words)
		}
	}
	start()
	put("n1", now)
	put("n2", now)
	w := "http://" + c.Node("n1").Admin
	await.Nil(t, "n3 to lead", func() error {
		return client.Once(ctx, w, http.MethodPost, "/v1/raft/transfer-leadership", url.Values{"to": {"n3"}}, nil, nil, "")
	})
	var info struct {
		Older []struct{ Node string } `json:"older_nodes"`
	}
	expect.NoError(t, client.Once(ctx, w, http.MethodGet, "/v1/cluster", nil, nil, &info, "")) // also when an older server leads
	sameFormat := cluster.LastRelease.Format == format.Version                                 // then there is nothing to finalize, and the way back stays open
	switch {
	case sameFormat && len(info.Older) == 0:
	case !sameFormat && len(info.Older) == 1 && info.Older[0].Node == "n3":
		refused(upgrade("n1"), "n3")
	default:
		t.Errorf("nodes that block the upgrade: %+v", info)
	}
	put("n1", old)
	put("n1", now)
	put("n3", now)
	expect.NoError(t, upgrade("n2"))
	start()
	if sameFormat {
		put("n3", old)
		return
	}

	n := c.Node("n3")
	expect.NoError(t, n.Term())
	if _, err := n.Wait(ctx); err != nil {
		t.Fatal(err)
	}
	n.Binary = old
	n.ExpectExit()
	expect.NoError(t, n.Start())
	if status, err := n.Wait(ctx); err != nil || status == 0 {
		t.Errorf("the released version joined an upgraded cluster: status %d, %v", status, err)
	}
	// The error comes from its own log or from the leader, whichever is first.
	if last := n.Tail(3); !regexp.MustCompile(fmt.Sprintf(`(supnode (knows|reads|supports at most)|cluster version) %d`, cluster.LastRelease.Format)).MatchString(last) {
		t.Errorf("the node does not explain why it cannot join:\n%s", last)
	}
	n.Binary = now
	expect.NoError(t, n.Start())
	expect.NoError(t, c.Ready(ctx, "n3"))
	start()
}
