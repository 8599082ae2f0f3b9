package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/testenv/bubble"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// cluster is a cluster in this process, over real sockets, whose nodes run commands. In virtual time, it has
// neither sockets nor commands.
type cluster struct {
	*supnodetest.Cluster
	t       *testing.T
	configs map[sup.NodeName]node.Config // used by nodes started from now on
	nodes   map[sup.NodeName]*node.Node  // running nodes
}

// newCluster makes the configurations of servers n1…, and of plain agents a1….
func newCluster(t *testing.T, servers, agents int, change func(*node.Config)) *cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real nodes and commands")
	}
	c := &cluster{t: t, configs: map[sup.NodeName]node.Config{}, nodes: map[sup.NodeName]*node.Node{}}
	var list []node.Server
	addrs := machine.Addrs(servers + agents)
	for i, addr := range addrs[:servers] {
		list = append(list, node.Server{Name: sup.NodeName(fmt.Sprintf("n%d", i+1)), Addr: addr})
	}
	c.Cluster = supnodetest.New(t, servers, supnodetest.Agents(agents), supnodetest.Config(func(cfg *node.Config) {
		if !bubble.Inside() {
			cfg.Servers, cfg.RPC = list, node.RPCConfig{Listen: addrs[len(c.configs)]}
			cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/bin/*", "/usr/**"}}
		}
		if change != nil {
			change(cfg)
		}
		c.configs[cfg.Name] = *cfg
	}))
	return c
}

// start starts nodes concurrently, because bootstrap needs all servers.
func (c *cluster) start(names ...sup.NodeName) {
	c.t.Helper()
	for _, name := range names {
		c.Change(name, func(cfg *node.Config) { *cfg = c.configs[name] })
	}
	c.Join(names...)
	for _, name := range names {
		c.nodes[name] = c.Node(name)
	}
}

// startExpectingFailure starts all servers, expects none to come up before ctx is done, and returns their
// errors.
func (c *cluster) startExpectingFailure(ctx context.Context) map[sup.NodeName]error {
	c.t.Helper()
	var starts sync.WaitGroup
	var mu sync.Mutex
	why := map[sup.NodeName]error{}
	for name, cfg := range c.configs {
		starts.Go(func() {
			n, err := node.Start(ctx, cfg)
			if err == nil {
				n.Close()
				err = errors.New("it has started")
			}
			mu.Lock()
			defer mu.Unlock()
			why[name] = err
		})
	}
	starts.Wait()
	return why
}

func (c *cluster) stop(name sup.NodeName) {
	c.t.Helper()
	c.Kill(name)
	delete(c.nodes, name)
}

func (c *cluster) ready() {
	c.t.Helper()
	for name, n := range c.nodes {
		await.True(c.t, fmt.Sprintf("%s is ready", name), func() bool { return n.Ready().Ready })
	}
}

func (c *cluster) leader() sup.NodeName   { return c.Leader() }
func (c *cluster) follower() sup.NodeName { return c.Follower() }

func sleeper(id string) sup.ChildSpec {
	return sup.ChildSpec{ID: sup.ChildID(id), Behavior: "exec", Args: []json.RawMessage{json.RawMessage(`{"command":"/bin/sleep","args":["1000"]}`)}}
}

func startSupervisor(children ...sup.ChildSpec) fsm.Command {
	spec := sup.Spec{Name: "pool", Selector: sup.RoundRobin, Children: children}
	return fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}
}

// bounded returns a context with timeout d, all of which may be spent waiting for a leader. Longer
// leases mean longer elections.
func bounded(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return node.WithLeaderTimeout(ctx, d)
}

func code(err error) sup.Code {
	var p *sup.Problem
	if errors.As(err, &p) {
		return p.Code
	}
	return ""
}

// threeRun reports whether three children of the pool run.
func threeRun(ctx context.Context, n *node.Node) func() bool {
	return func() bool {
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryCount, Supervisor: "pool"})
		return err == nil && a.Count.Active == 3
	}
}

// labelled is the value of a metric with a label; "" = none.
func labelled(t *testing.T, n *node.Node, name, label string) float64 {
	t.Helper()
	families, err := n.Metrics().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				return m.GetGauge().GetValue()
			}
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

func TestNodeThatExitsAbortsItsTest(t *testing.T) {
	t.Parallel()
	expect.Failure(t, func(t testing.TB) {
		var exit func(string)
		c := supnodetest.Start(t, 1, supnodetest.Config(func(cfg *node.Config) { exit = cfg.Exit }))
		exit("an actor did not stop")
		c.Wait("a second leader", func() bool { return false })
	}, "n1 tried to exit the process: an actor did not stop", "registered: node=n1", "a node failed while waiting")
}

func TestNodeThatShutsDownAbortsItsTest(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	expect.Failure(t, func(t testing.TB) {
		c := supnodetest.Start(t, 3, supnodetest.Agents(1))
		_, err := c.Node("n1").AddServer(t.Context(), "a1")
		expect.NoError(t, err)
		c.Kill("a1")
		c.Change("a1", func(cfg *node.Config) { cfg.DataDir += "-wiped" })
		c.Join("a1")
	}, "a1 shut down by itself", "servers rm a1", "Its log ends with")
}
