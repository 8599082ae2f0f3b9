package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// unpipelined is an in-memory transport without pipelining, like the real one.
type unpipelined struct{ *raft.InmemTransport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func TestReturningServerCatchesUpWithoutBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2", Suffrage: raft.Nonvoter}}}
		start := func(s raft.Server) (*raft.Raft, *raft.InmemTransport) {
			_, link := raft.NewInmemTransport(s.Address)
			conf, store := raftConfig(time.Second, hclog.NewNullLogger(), nil), raft.NewInmemStore()
			conf.LocalID = s.ID
			trans := &retryingTransport{transport: unpipelined{link}, log: conf.Logger}
			r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), trans)
			if err != nil {
				t.Fatal(err)
			}
			trans.raft.Store(r)
			t.Cleanup(func() { r.Shutdown().Error() }) // hangs unless the retries end
			return r, link
		}
		leader, link := start(members.Servers[0])
		follower, followerLink := start(members.Servers[1])
		leader.BootstrapCluster(members)
		<-leader.LeaderCh()
		for _, outage := range []time.Duration{time.Second, 12 * time.Second, time.Minute} {
			if err := leader.Apply(nil, 0).Error(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(outage)
			link.Connect("n2", followerLink)
			time.Sleep(3 * maxRetryPause)
			if got, want := follower.LastIndex(), leader.LastIndex(); got != want {
				t.Errorf("after an outage of %s the follower has %d of %d entries", outage, got, want)
			}
			link.Disconnect("n2")
		}
		time.Sleep(time.Second)
	})
}
