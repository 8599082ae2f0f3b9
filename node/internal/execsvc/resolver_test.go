package execsvc

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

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
				time.Sleep(2 * minPenalty)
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
