package ports

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/node/internal/platform/proxy"
	sup "github.com/supnode/supnode/supervisor"
)

// replicaSet is a cluster with one replica set.
type replicaSet struct {
	Cluster
	replicas []sup.ChildInfo
	err      error
}

func (*replicaSet) HasLeader() bool { return false }

func (*replicaSet) Child(context.Context, sup.Key, string, bool) (*sup.ChildInfo, sup.NodeName, error) {
	return nil, "", &sup.Problem{Code: sup.CodeChildNotFound}
}

func (s *replicaSet) Replicas(context.Context, sup.Key, bool) ([]sup.ChildInfo, error) {
	return slices.Clone(s.replicas), s.err
}

func TestConnectionsRotateOverReadyReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := &replicaSet{}
		for i, node := range []sup.NodeName{"n1", "n2", "n3"} {
			set.replicas = append(set.replicas, sup.ChildInfo{Behavior: sup.ExecBehavior, Status: sup.StatusRunning, Node: node, Port: i + 1})
		}
		var down sup.NodeName
		failed := 0
		r := newResolver(set, func(d time.Duration) time.Duration { return d }, Target{}, func(e endpoint) bool { return e.node != down })
		dial := func(_ context.Context, e endpoint) (int, error) {
			if e.node == down {
				failed++
				return 0, &sup.Problem{Code: sup.CodeNodeUnreachable}
			}
			return e.Port, nil
		}
		expect := func(when string, want ...int) {
			t.Helper()
			var got []int
			for range 6 {
				time.Sleep(2 * proxy.MinPenalty)
				port, err := firstEndpoint(t.Context(), r, dial)
				if err != nil {
					t.Fatalf("%s: %v", when, err)
				}
				got = append(got, port)
			}
			if slices.Sort(got); !slices.Equal(slices.Compact(got), want) {
				t.Errorf("%s: used ports %v, want %v", when, got, want)
			}
		}
		expect("all ready", 1, 2, 3)
		down = "n2"
		expect("n2 down", 1, 3)
		if failed != 1 {
			t.Errorf("%d connections waited for n2, want 1", failed)
		}
		down = ""
		expect("n2 back", 1, 2, 3)
		set.replicas[0].Status, set.replicas[1].Status = sup.StatusStopping, sup.StatusDisconnected
		expect("one ready", 3)
		down = "n3"
		expect("only the disconnected replica answers", 2)
		set.replicas, set.err = nil, &sup.Problem{Code: sup.CodeNoLeader}
		expect("no server answers", 2)
	})
}

// laggingCluster has one child, which its nearest replica may show on another node than the leader.
type laggingCluster struct {
	Cluster
	nearest, leader sup.ChildInfo
	leaderReads     int
}

func (*laggingCluster) HasLeader() bool { return true }

func (c *laggingCluster) Child(_ context.Context, _ sup.Key, _ string, stale bool) (*sup.ChildInfo, sup.NodeName, error) {
	if stale {
		return &c.nearest, "", nil
	}
	c.leaderReads++
	return &c.leader, "", nil
}

func TestLeaderCorrectsLaggingReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &laggingCluster{
			nearest: sup.ChildInfo{Behavior: sup.ExecBehavior, Status: sup.StatusRunning, Node: "n1", Incarnation: 1},
			leader:  sup.ChildInfo{Behavior: sup.ExecBehavior, Status: sup.StatusRunning, Node: "n2", Incarnation: 2},
		}
		r := newResolver(c, func(d time.Duration) time.Duration { return d }, Target{Port: 80}, nil)
		dial := func(_ context.Context, e endpoint) (endpoint, error) {
			if e.node != "n2" {
				return e, &sup.Problem{Code: sup.CodeNotListening}
			}
			return e, nil
		}
		failures := func() (n int) {
			for range 10 {
				time.Sleep(resolveTTL)
				if _, err := firstEndpoint(t.Context(), r, dial); err != nil {
					n++
				}
			}
			return n
		}
		if n := failures(); n != 1 {
			t.Errorf("%d attempts failed, want only the first", n)
		}
		c.nearest, c.leaderReads = c.leader, 0
		if n := failures(); n != 0 || c.leaderReads != 1 {
			t.Errorf("after catching up: %d failures and %d leader reads, want 0 and 1", n, c.leaderReads)
		}
	})
}
