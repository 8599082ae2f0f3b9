package clustertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/testenv/testcluster"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	guardian.RunIfGuardian()
	runIfCounter()
	// The default tests are busy, so more of them at once would delay each other's leases. With the race detector,
	// even waiting clusters are busy.
	machine.Parallel = 4
	if machine.Integration && !machine.RaceDetector {
		machine.Parallel = 12 // many of the slow tests wait for a lease to expire
	}
	machine.KeepTempDirsInMemory() // a stalled disk changes the leader, and can end a lease
	machine.Share()
	testcluster.Strict{Lease: machine.Lease, Abortable: await.Abortable}.Enforce()
	goleak.VerifyTestMain(m)
}

// Requests and reads work on every node, a plain agent too; they reach the leader by themselves.
func TestEveryNodeAnswers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, nil)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	ctx := bounded(t, await.Timeout)
	if _, err := backend.Of(c.nodes["a1"]).Do(ctx, startSupervisor(sleeper("w1"), sleeper("w2"), sleeper("w3"), sleeper("w4")), ""); err != nil {
		t.Fatal(err)
	}
	on := map[sup.NodeName]bool{}
	for name, n := range c.nodes {
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChildren, Supervisor: "pool"})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if len(a.Children) != 4 {
			t.Fatalf("%s answers %d children", name, len(a.Children))
		}
		for _, ch := range a.Children {
			if ch.Status != sup.StatusRunning {
				t.Errorf("%s: %s is %s", name, ch.ID, ch.Status)
			}
			on[ch.Node] = true
		}
		if _, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryNodes, Stale: true}); err != nil {
			t.Errorf("%s: stale read: %v", name, err)
		}
		if _, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool", Child: "none"}); code(err) != sup.CodeChildNotFound {
			t.Errorf("%s: %v, want child_not_found", name, err)
		}
		if _, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChildren, Supervisor: "pool", After: "w1"}); code(err) != sup.CodeInvalidSpec {
			t.Errorf("%s: invalid cursor: %v, want invalid_spec", name, err)
		}
	}
	if len(on) != 4 {
		t.Errorf("round_robin used the nodes %v, want all four", on)
	}
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "pool"}}, ""); err != nil {
		t.Fatal(err)
	}
}

// Writes to an unlinked log still succeed, but are lost when the process exits.
func TestRemovedLogIsReported(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 0, nil)
		c.start("n1")
		c.ready()
		if err := os.RemoveAll(filepath.Join(c.configs["n1"].DataDir, "raft")); err != nil {
			t.Fatal(err)
		}
		ready := c.nodes["n1"].Ready()
		if said := fmt.Sprint(ready.Checks); ready.Ready || !strings.Contains(said, "raft.db was removed while in use") {
			t.Errorf("ready: %v, %s", ready.Ready, said)
		}
	})
}

// The same key and body take effect once, through any node and under any leader (S36).
func TestRule_S36_KeyAcrossLeaders(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	for _, name := range []sup.NodeName{"n1", "n2"} { // through another node it is the same request
		start := startSupervisor(sleeper("w1"))
		start.StartSupervisor.Home = name
		if _, err := backend.Of(c.nodes[name]).Do(ctx, start, "start"); err != nil {
			t.Fatal(err)
		}
	}
	add := fsm.Command{StartChild: &fsm.StartChild{Supervisor: "pool", Spec: withDefaults(sleeper("extra"))}}
	first, err := backend.Of(c.nodes["n2"]).Do(ctx, add, "add-extra")
	if err != nil {
		t.Fatal(err)
	}
	old := c.leader()
	c.stop(old)
	again, err := backend.Of(c.nodes[c.follower()]).Do(ctx, add, "add-extra")
	if err != nil {
		t.Fatal(err)
	}
	if again.Index != first.Index || again.Child != "extra" {
		t.Errorf("repeated: %+v, first: %+v", again, first)
	}
	other := fsm.Command{StartChild: &fsm.StartChild{Supervisor: "pool", Spec: withDefaults(sleeper("another"))}}
	if _, err := backend.Of(c.nodes[c.follower()]).Do(ctx, other, "add-extra"); code(err) != sup.CodeIdempotencyKeyReused {
		t.Errorf("another body under the same key: %v", err)
	}
}

func withDefaults(c sup.ChildSpec) *sup.ChildSpec {
	s := sup.Spec{Name: "x", Children: []sup.ChildSpec{c}}.WithDefaults()
	return &s.Children[0]
}

// Without a quorum, a write returns no_leader on time and the minority's children stop when the lease
// expires. Everything resumes with the quorum (S27).
func TestNoQuorum(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(sleeper("w1"), sleeper("w2"), sleeper("w3")), ""); err != nil {
		t.Fatal(err)
	}
	c.stop("n2")
	c.stop("n3")
	begin := time.Now()
	_, err := backend.Of(c.nodes["n1"]).Do(node.WithLeaderTimeout(ctx, time.Second), startSupervisor(sleeper("w1")), "")
	if took := time.Since(begin); code(err) != sup.CodeNoLeader || took > 30*time.Second {
		t.Errorf("after %s: %v, want no_leader after 1s", took, err)
	}
	await.True(t, "n1 fences itself", func() bool { return !c.nodes["n1"].Ready().Ready })
	c.start("n2", "n3")
	c.ready()
	await.True(t, "all children run again", threeRun(ctx, c.nodes["n1"]))
}

// A node that leaves hands its children over: they run elsewhere when Leave returns, and nothing is counted (P3, S16).
func TestRule_P3_Leave(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(sleeper("w1"), sleeper("w2"), sleeper("w3")), ""); err != nil {
		t.Fatal(err)
	}
	for _, who := range []sup.NodeName{c.leader()} {
		if err := c.nodes[who].Leave(ctx); err != nil {
			t.Fatal(err)
		}
		delete(c.nodes, who)
	}
	rest := c.nodes[c.follower()]
	await.True(t, "all run on the rest", threeRun(ctx, rest))
	a, err := backend.Of(rest).Read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: "pool"})
	if err != nil {
		t.Fatal(err)
	}
	if a.Supervisor.RestartsInWindow != 0 || a.Supervisor.NodeFailureRestarts != 0 {
		t.Errorf("a move was counted: %+v", a.Supervisor)
	}
}

// A whole cluster that was down runs every child again, once, with a larger incarnation (S27).
func TestRule_S27_WholeClusterDown(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(sleeper("w1"), sleeper("w2"), sleeper("w3")), ""); err != nil {
		t.Fatal(err)
	}
	before := incarnations(t, ctx, c.nodes["n1"])
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		c.stop(n)
	}
	c.start("n1", "n2", "n3")
	c.ready()
	await.True(t, "all run again", threeRun(ctx, c.nodes["n2"]))
	for id, inc := range incarnations(t, ctx, c.nodes["n3"]) {
		if inc <= before[id] {
			t.Errorf("%s: incarnation %d after %d", id, inc, before[id])
		}
	}
}

func incarnations(t *testing.T, ctx context.Context, n *node.Node) map[sup.ChildID]uint64 {
	t.Helper()
	a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChildren, Supervisor: "pool"})
	if err != nil {
		t.Fatal(err)
	}
	m := map[sup.ChildID]uint64{}
	for _, c := range a.Children {
		m[c.ID] = c.Incarnation
	}
	return m
}

// The cluster also works with mutual TLS.
func TestClusterUnderTLS(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	dir := t.TempDir()
	ca, err := rpc.NewCA(dir, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 3, 0, func(cfg *node.Config) {
		files, err := ca.IssueNode(dir, cfg.Name, []string{"127.0.0.1"}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		cfg.RPC.TLS = &node.TLSFiles{CA: files.CA, Cert: files.Cert, Key: files.Key}
	})
	c.start("n1", "n2", "n3")
	c.ready()
	if _, err := backend.Of(c.nodes["n2"]).Do(bounded(t, await.Timeout), startSupervisor(sleeper("w1"), sleeper("w2"), sleeper("w3")), ""); err != nil {
		t.Fatal(err)
	}
	// Their certificates expire within the hour, and the CA within a day.
	said := fmt.Sprint(c.nodes["n1"].Ready())
	for _, word := range []string{"(rpc.tls.cert) expires in", "(rpc.tls.ca) expires in 23 hours"} {
		if !strings.Contains(said, word) {
			t.Errorf("no %q in %s", word, said)
		}
	}
	for _, field := range []string{"rpc.tls.cert", "rpc.tls.ca"} {
		if at := labelled(t, c.nodes["n1"], reload.Metric, field); at < float64(time.Now().Unix()) {
			t.Errorf("%s expires at %v", field, at)
		}
	}
}

// A server that comes back with an empty data_dir has forgotten its votes: it is refused.
func TestEmptiedDataDirIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	c.stop("n3")
	if err := os.RemoveAll(c.configs["n3"].DataDir); err != nil {
		t.Fatal(err)
	}
	startUnadmitted(t, c.configs["n3"], "supnode servers replace n3")
}

// startUnadmitted starts a node that must not be admitted, and waits for it to report why.
func startUnadmitted(t *testing.T, cfg node.Config, words string) {
	t.Helper()
	ctx, enough := context.WithCancel(bounded(t, await.Timeout))
	said := false
	cfg.Waits = func(why string) {
		if strings.Contains(why, words) {
			said = true
			enough()
		}
	}
	n, err := node.Start(ctx, cfg)
	if err == nil {
		n.Close()
		t.Fatalf("%s was admitted", cfg.Name)
	}
	if !said {
		t.Errorf("it did not say %q: %v", words, err)
	}
}

// A leaderless server may lag, so it proves nothing by not knowing a node. A server with an emptied
// data_dir must not vote on that basis.
func TestLaggingServerRejectsWipedDataDir(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		c.stop(name)
	}
	if err := os.RemoveAll(c.configs["n3"].DataDir); err != nil {
		t.Fatal(err)
	}
	c.start("n1")
	n, err := node.Start(bounded(t, 2*time.Second), c.configs["n3"])
	if err == nil {
		n.Close()
		t.Fatal("a server with an emptied data_dir was admitted by a leaderless server")
	}
	if !strings.Contains(err.Error(), "n1") {
		t.Errorf("%v does not say whom it waits for", err)
	}
}

// Servers whose files name different voters could elect two leaders: they refuse to bootstrap, and
// each reports why.
func TestDifferentServerListsPreventBootstrap(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	ctx, enough := context.WithCancel(bounded(t, await.Timeout))
	var told sync.Map
	c := newCluster(t, 3, 0, func(cfg *node.Config) {
		name := cfg.Name
		cfg.Waits = func(why string) {
			if strings.Contains(why, "cluster.servers has ") && strings.Contains(why, "n5") {
				told.Store(name, true)
			}
			if len(maps.Collect(told.Range)) == 3 {
				enough()
			}
		}
	})
	right := c.configs["n3"]
	other := right
	other.Servers = append(slices.Clone(other.Servers), node.Server{Name: "n4", Addr: machine.Addr()}, node.Server{Name: "n5", Addr: machine.Addr()})
	c.configs["n3"] = other
	for name, err := range c.startExpectingFailure(ctx) {
		if _, ok := told.Load(name); !ok || !errors.Is(err, context.Canceled) {
			t.Errorf("%s did not name the difference: %v", name, err)
		}
	}
	c.configs["n3"] = right
	c.start("n1", "n2", "n3")
	c.ready()
	c.stop("n3")
	other.DataDir += "-new"
	startUnadmitted(t, other, "supnode servers replace n3")
}

// A cluster bootstraps once all its servers have started. Until then each reports the unreachable
// peers, with address and error.
func TestBootstrapRequiresAllServers(t *testing.T) {
	t.Parallel()
	ctx, enough := context.WithCancel(bounded(t, await.Timeout))
	var want string
	c := newCluster(t, 3, 0, func(cfg *node.Config) {
		cfg.Waits = func(why string) {
			if strings.Contains(why, want) {
				enough()
			}
		}
	})
	absent := c.configs["n3"]
	want = "n3 at " + absent.RPC.Listen + ": connect: connection refused"
	delete(c.configs, "n3")
	for name, err := range c.startExpectingFailure(ctx) {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
	}
	c.configs["n3"] = absent
	c.start("n1", "n2", "n3")
	c.ready()
}

// A supervisor of the config file is started once in the cluster's life, and never again after a stop.
func TestManifestsStartOnce(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 1, 0, func(cfg *node.Config) {
		two := sleeper("w")
		two.Count = new(2)
		cfg.Manifests = []sup.Spec{{Name: "pool", Children: []sup.ChildSpec{sleeper("w1")}}, {Name: "two", Children: []sup.ChildSpec{two}}}
	})
	c.start("n1")
	c.ready()
	ctx := bounded(t, await.Timeout)
	await.True(t, "there are as many as are counted", func() bool {
		a, err := backend.Of(c.nodes["n1"]).Read(ctx, backend.Query{Kind: backend.QueryChildren, Supervisor: "two", Limit: 9})
		return err == nil && len(a.Children) == 2 && a.Children[1].ID == "w.2"
	})
	status := func() sup.Status {
		a, err := backend.Of(c.nodes["n1"]).Read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: "pool"})
		if err != nil {
			return ""
		}
		return a.Supervisor.Status
	}
	await.True(t, "it runs", func() bool { return status() == sup.StatusRunning })
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "pool"}}, ""); err != nil {
		t.Fatal(err)
	}
	c.stop("n1")
	c.start("n1")
	c.ready()
	once := sup.Spec{Name: "pool", Children: []sup.ChildSpec{sleeper("w1")}}.WithDefaults()
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: once, Once: true}}, ""); err != nil {
		t.Errorf("asked once more: %v", err)
	}
	if s := status(); s != sup.StatusStopped {
		t.Errorf("after a stop and a restart of the node it is %q", s)
	}
}

// lines captures log output.
type lines struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) say(words ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(l.text.String(), w) })
}

// B2: the Raft configuration defines the voters. A server whose config file differs logs a warning
// and still participates.
func TestDifferentServerListWarns(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 0, nil)
		c.start("n1", "n2", "n3")
		c.ready()
		c.stop("n1")
		fewer, log := c.configs["n1"], &lines{}
		fewer.Servers, fewer.Logger = fewer.Servers[:1], hclog.New(&hclog.LoggerOptions{Output: log})
		c.configs["n1"] = fewer
		c.start("n1")
		c.ready()
		await.True(t, "the warning is logged", func() bool { return log.say("configured servers are not up to date", "n3") })
		c.stop("n2")
		if leader := c.leader(); leader == "n2" {
			t.Error("n1 and n3 make no progress")
		}
	})
}

// A node with a server's address but an unlisted name is rejected, and the error includes both.
func TestInvalidServerListsAreRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	c.stop("n1")
	mistyped := c.configs["n1"]
	mistyped.Name, mistyped.DataDir = "m1", mistyped.DataDir+"-new"
	for _, wrong := range []struct {
		cfg  node.Config
		want []string
	}{{mistyped, []string{"node.name", "m1", "n1"}}} {
		n, err := node.Start(bounded(t, 10*time.Second), wrong.cfg)
		if err == nil {
			n.Close()
			t.Errorf("started in spite of a wrong %s", wrong.want[0])
			continue
		}
		for _, w := range wrong.want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%v does not name %s", err, w)
			}
		}
	}
}
