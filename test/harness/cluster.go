package harness

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

// Config configures a cluster. The zero value is three servers of the current version, n1 to n3,
// that may run any program, with loopback failover and [machine.Lease].
// Settings adds any other setting to the config files.
type Config = cluster.Config

// Lease returns the timing of a cluster with a heartbeat interval and a lease.
func Lease(heartbeat, ttl time.Duration) history.Timing {
	return history.Timing{H: heartbeat, TTL: ttl}
}

// Defaults fills in the fields that have the zero value, except Binary and Dir. It is for a cluster
// that outlives a test.
func Defaults(cfg Config) Config {
	cfg.Nodes = cmp.Or(cfg.Nodes, 3)
	cfg.FastFailover = cmp.Or(cfg.FastFailover, "loopback")
	cfg.Timing = cmp.Or(cfg.Timing, Lease(500*time.Millisecond, machine.Lease))
	if cfg.Allow == nil {
		cfg.Allow = []string{"/**"}
	}
	return cfg
}

// A Cluster belongs to one test. Its scripts run in the cluster's directory, and their supnode
// talks to the running nodes. A node that exits by itself aborts the test, unless the test has called
// Node(name).ExpectExit.
type Cluster struct {
	*Shell
	*cluster.Cluster
	API *cluster.Client // tries each node in turn
	Ctx context.Context // ends when the test ends or is aborted, or when the cluster seems to hang
}

// Start starts a cluster and waits until all its nodes are ready.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	c := New(t, cfg)
	c.StartNodes(c.Names()...)
	return c
}

// New writes the files of a cluster but starts no node, so that a test can first change single
// nodes, for example with Node(name).Configure.
func New(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.Binary == "" {
		cfg.Binary = Supnode(t)
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
		expect.NoError(t, os.Chmod(filepath.Dir(cfg.Dir), 0o755)) // for commands of other users
	}
	abort := await.Abortable(t)
	cfg.OnExit = func(exit *cluster.ExitError) { abort(exit) }
	nodes, err := cluster.New(Defaults(cfg))
	expect.NoError(t, err)
	ctx, cancel := context.WithTimeout(await.Context(t), scriptTimeout)
	context.AfterFunc(t.Context(), cancel)
	c := &Cluster{Cluster: nodes, API: nodes.Client(), Ctx: ctx}
	c.Shell = NewShell(t, c.Dir, c.runningEnv)
	t.Cleanup(func() {
		if t.Failed() {
			for _, name := range c.Names() {
				t.Logf("---- log of %s\n%s", name, c.Node(name).Tail(40))
			}
		}
		c.API.Close()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Log writes to the test's log. It hides Config.Log, so that a Cluster is a testing.TB.
func (c *Cluster) Log(args ...any) {
	c.Helper()
	c.TB.Log(args...)
}

func (c *Cluster) runningEnv() []string {
	var addrs []string
	for _, name := range c.Names() {
		if n := c.Node(name); n.Running() {
			addrs = append(addrs, n.Admin)
		}
	}
	return []string{"BINARY=" + c.Binary, "SUPNODE_ADDR=" + strings.Join(addrs, ",")}
}

// Via returns a shell whose supnode is the binary of one node and talks only to that node.
func (c *Cluster) Via(name string) *Shell {
	n, env := c.Node(name), c.env
	return NewShell(c.TB, c.dir, func() []string { return append(env(), "BINARY="+n.Program(), "SUPNODE_ADDR=http://"+n.Admin) })
}

// StartNodes starts the named nodes and waits until they are ready.
func (c *Cluster) StartNodes(names ...string) {
	c.Helper()
	for _, name := range names {
		c.Must(c.Node(name).Start())
	}
	c.AwaitReady(names...)
}

// AwaitReady waits until the named nodes, or by default all nodes, are ready.
func (c *Cluster) AwaitReady(names ...string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(await.Context(c), await.Timeout)
	defer cancel()
	c.Must(c.Ready(ctx, names...))
}

// AwaitLeader returns the node that a majority reports as the leader, ignoring the nodes in but.
func (c *Cluster) AwaitLeader(but ...string) string {
	c.Helper()
	leader, err := c.Leader(c.Ctx, but...)
	c.Must(err)
	return leader
}

// Kill sends SIGKILL to the named nodes and waits until they have exited.
func (c *Cluster) Kill(names ...string) {
	c.Helper()
	for _, name := range names {
		c.Must(c.Node(name).Kill())
	}
}

// Terminate sends SIGTERM to a node and expects it to exit with status 0.
func (c *Cluster) Terminate(name string) {
	c.Helper()
	c.Must(c.Node(name).Term())
	ctx, cancel := context.WithTimeout(await.Context(c), await.Timeout)
	defer cancel()
	if status, err := c.Node(name).Wait(ctx); status != 0 || err != nil {
		c.Fatalf("%s exited with status %d: %v", name, status, err)
	}
}

// NodeLog returns everything that a node has logged, including its earlier runs.
func (c *Cluster) NodeLog(name string) string {
	c.Helper()
	text, err := os.ReadFile(c.Node(name).LogFile)
	c.Must(err)
	return string(text)
}
