// Package testcluster runs the nodes of a test on an in-memory network. Package supnodetest adds the
// HTTP API to it, and documents the methods in full. The two are separate so that the tests of package
// admin can start nodes.
package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Patience is the timeout of Join and Wait.
const Patience = time.Minute

// Cluster is a test cluster with servers n1, n2, ... and agents a1, a2, .... Its methods must be
// called from the test's goroutine.
type Cluster struct {
	// OnStart, if set, is called for each node that Join has started, before the node is ready.
	OnStart func(supervisor.NodeName)

	t       testing.TB
	net     *network
	wall    *wall
	servers []supervisor.NodeName
	configs []node.Config
	nodes   map[supervisor.NodeName]*running
	logTail map[supervisor.NodeName]*logTail

	fail     func(error) // fails the test from any goroutine
	aborted  atomic.Bool // a node has failed the test, so Wait gives up
	watchers sync.WaitGroup
}

// running is a started node.
type running struct {
	*node.Node
	clock *pausable
}

// New prepares a cluster without starting it, and calls configure with the configuration of each node.
func New(t testing.TB, servers, agents int, configure ...func(*node.Config)) *Cluster {
	t.Helper()
	dir := t.TempDir() // cleanups run in reverse order, and nodes must stop before their data is removed
	c := &Cluster{t: t, net: newNetwork(), nodes: map[supervisor.NodeName]*running{}, logTail: map[supervisor.NodeName]*logTail{}}
	c.wall = &wall{stepped: make(chan struct{})}
	c.fail = func(err error) { t.Error(err) }
	if strict != nil {
		c.fail = strict.Abortable(t)
	}
	t.Cleanup(c.close)
	var list []node.Server
	for i := range servers {
		name := supervisor.NodeName(fmt.Sprintf("n%d", i+1))
		list = append(list, node.Server{Name: name, Addr: c.net.addr(name)})
	}
	names := make([]supervisor.NodeName, 0, servers+agents)
	for _, s := range list {
		names = append(names, s.Name)
	}
	c.servers = names[:servers:servers]
	for i := range agents {
		names = append(names, supervisor.NodeName(fmt.Sprintf("a%d", i+1)))
	}
	for _, name := range names {
		cfg := node.Config{
			Name: name, DataDir: filepath.Join(dir, string(name)), Servers: list, Version: "test",
			HeartbeatInterval: 300 * time.Millisecond, LeaseTTL: leaseTTL(), ShutdownTimeout: 10 * time.Second, EncodeMessages: true,
			RPC:    node.RPCConfig{Listen: c.net.addr(name), Dial: c.net.dialFrom(name)},
			Exit:   func(why string) { c.abort(name, "tried to exit the process: "+why) },
			Logger: c.logger(name),
		}
		for _, change := range configure {
			change(&cfg)
		}
		c.configs = append(c.configs, cfg)
	}
	return c
}

// Names returns the names of all nodes, servers first.
func (c *Cluster) Names() (names []supervisor.NodeName) {
	for _, cfg := range c.configs {
		names = append(names, cfg.Name)
	}
	return names
}

// Change modifies the configuration that a node uses from its next Join.
func (c *Cluster) Change(name supervisor.NodeName, change func(*node.Config)) {
	c.t.Helper()
	change(c.Config(name))
}

// Config returns the configuration of a node, or fails the test if there is no such node.
func (c *Cluster) Config(name supervisor.NodeName) *node.Config {
	c.t.Helper()
	i := slices.IndexFunc(c.configs, func(cfg node.Config) bool { return cfg.Name == name })
	if i < 0 {
		c.t.Fatalf("unknown node %s", name)
	}
	return &c.configs[i]
}

// Join starts nodes concurrently from their existing data and, if a majority of the servers is
// running, waits until they are ready. The first Join must include all servers. Stopped nodes can
// join again.
func (c *Cluster) Join(names ...supervisor.NodeName) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	type started struct {
		name supervisor.NodeName
		node *running
		err  error
	}
	done := make(chan started, len(names))
	for _, name := range names {
		cfg, r := *c.Config(name), &running{}
		if c.Runs(name) {
			c.t.Fatalf("node %s is already running", name)
		}
		go func() {
			clock, err := newPausable(c.wall)
			if err == nil {
				r.clock = clock
				if cfg.Clock = clock; cfg.RPC.Dial != nil { // otherwise the test wants real sockets
					cfg.RPC.Listener = c.net.listen(name)
				}
				r.Node, err = node.Start(ctx, cfg)
			}
			done <- started{name, r, err}
		}()
	}
	for range names {
		s := <-done
		if s.err != nil {
			c.t.Errorf("start %s: %v", s.name, s.err)
			continue
		}
		c.nodes[s.name] = s.node
		if strict != nil {
			c.watchers.Go(func() { c.watch(s.node.Node) })
		}
		if c.OnStart != nil {
			c.OnStart(s.name)
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
	for _, name := range names {
		c.Wait(fmt.Sprintf("%s is ready", name), func() bool { return !c.majority() || c.Node(name).Ready().Ready })
	}
}

// Runs reports whether a node is running, and releases one that stopped by itself.
func (c *Cluster) Runs(name supervisor.NodeName) bool {
	n := c.nodes[name]
	if n == nil {
		return false
	}
	select {
	case <-n.Done():
		c.net.disconnect(name)
		_ = n.end() // the test checks the reason if it cares
		delete(c.nodes, name)
		return false
	default:
		return true
	}
}

// majority reports whether a majority of the servers runs.
func (c *Cluster) majority() bool {
	n := 0
	for _, s := range c.servers {
		if c.Runs(s) {
			n++
		}
	}
	return n > len(c.servers)/2
}

// Node returns a running node, or fails the test.
func (c *Cluster) Node(name supervisor.NodeName) *node.Node {
	c.t.Helper()
	n := c.nodes[name]
	if n == nil {
		c.t.Fatalf("node %s is not running", name)
	}
	return n.Node
}

// Leader waits for a leader and returns its name.
func (c *Cluster) Leader() (name supervisor.NodeName) {
	c.t.Helper()
	c.Wait("a leader", func() bool {
		for n, x := range c.nodes {
			if s := x.Status(); s.Role == "leader" && s.Leader == n && c.Runs(n) && !c.net.traffic(n).paused() {
				name = n
				return true
			}
		}
		return false
	})
	return name
}

// Follower returns the name of a running server that is not the leader.
func (c *Cluster) Follower() supervisor.NodeName {
	c.t.Helper()
	leader := c.Leader()
	for _, s := range c.servers {
		if c.Runs(s) && s != leader && !c.net.traffic(s).paused() {
			return s
		}
	}
	c.t.Fatal("no follower is running")
	return ""
}

// Kill stops a node abruptly, like kill -9. Its connections break and new ones are refused.
func (c *Cluster) Kill(name supervisor.NodeName) {
	c.t.Helper()
	n := c.Node(name)
	c.net.disconnect(name)
	if err := c.nodes[name].end(); err != nil {
		c.t.Errorf("kill %s: %v", n.Name(), err)
	}
	delete(c.nodes, name)
}

func (r *running) end() error {
	r.clock.resume()
	defer r.clock.close()
	return r.Close()
}

// CutOff partitions a node from all others until Heal. Traffic stalls without errors.
func (c *Cluster) CutOff(name supervisor.NodeName) { c.Node(name); c.net.traffic(name).pause() }

// Heal ends a CutOff.
func (c *Cluster) Heal(name supervisor.NodeName) { c.net.traffic(name).resume() }

// Pause freezes a node's lease timers and network until Resume, like SIGSTOP. Handlers that are
// already running continue.
func (c *Cluster) Pause(name supervisor.NodeName) {
	c.Node(name)
	c.net.traffic(name).pause()
	c.nodes[name].clock.pause()
}

// Resume ends a Pause. After a long pause, the node finds that its lease has expired.
func (c *Cluster) Resume(name supervisor.NodeName) {
	c.Node(name)
	c.nodes[name].clock.resume()
	c.net.traffic(name).resume()
}

// Wait polls until holds returns true, and fails the test if the timeout, [Patience], passes first.
func (c *Cluster) Wait(what string, holds func() bool) {
	c.t.Helper()
	pause := time.Millisecond
	for until := time.Now().Add(Patience); !holds(); pause = min(2*pause, 20*time.Millisecond) {
		if c.aborted.Load() {
			c.t.Fatalf("a node failed while waiting for: %s", what)
		}
		if time.Now().After(until) {
			c.t.Fatalf("timed out waiting for: %s", what)
		}
		time.Sleep(pause)
	}
}

func (c *Cluster) close() {
	printed := !c.t.Failed()
	for name, n := range c.nodes {
		if a, err := backend.Of(n.Node).Read(context.Background(), backend.Query{Kind: backend.QueryEvents, Stale: true}); !printed && err == nil {
			printed = true
			events, _ := json.MarshalIndent(a.Events, "", " ")
			c.t.Logf("events on %s: %s", name, events)
		}
		c.net.traffic(name).resume()
	}
	var closing sync.WaitGroup // in turn, the last nodes would lose their leases while they close
	for name, n := range c.nodes {
		if c.Runs(name) {
			closing.Go(func() {
				if err := n.end(); err != nil {
					c.t.Errorf("close %s: %v", name, err)
				}
			})
		}
	}
	closing.Wait()
	c.watchers.Wait()
	c.net.close()
	ExpireTimers()
	if c.t.Failed() {
		for name, s := range c.logTail {
			c.t.Logf("end of the log of %s:\n%s", name, s)
		}
	}
}
