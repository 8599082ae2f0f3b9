package replica

import (
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// flakyLink is an in-memory transport that disconnects at the first snapshot. Like the real one, it
// has no pipelining.
type flakyLink struct {
	*raft.InmemTransport
	once sync.Once
}

func (l *flakyLink) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	l.once.Do(l.DisconnectAll)
	return l.InmemTransport.InstallSnapshot(id, addr, req, resp, data)
}

func (*flakyLink) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// serverPair is a leader and a nonvoter, initially disconnected.
type serverPair struct {
	leader, follower   *raft.Raft
	link, followerLink *raft.InmemTransport
}

func startPair(t *testing.T) (p serverPair) {
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2", Suffrage: raft.Nonvoter}}}
	start := func(s raft.Server) (*raft.Raft, *raft.InmemTransport) {
		_, link := raft.NewInmemTransport(s.Address)
		conf, store := raftConfig(time.Second, hclog.NewNullLogger(), nil), raft.NewInmemStore()
		conf.LocalID, conf.TrailingLogs = s.ID, 0
		trans := &retryingTransport{transport: &flakyLink{InmemTransport: link}, log: conf.Logger, heard: new(heartbeatSlot)}
		r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), trans)
		if err != nil {
			t.Fatal(err)
		}
		trans.raft.Store(r)
		t.Cleanup(func() { r.Shutdown().Error() }) // hangs unless the retries end
		return r, link
	}
	p.leader, p.link = start(members.Servers[0])
	p.follower, p.followerLink = start(members.Servers[1])
	p.leader.BootstrapCluster(members)
	<-p.leader.LeaderCh()
	return p
}

// wantCatchUp reconnects the follower after an outage and expects it to catch up promptly.
func (p serverPair) wantCatchUp(t *testing.T, outage time.Duration) {
	t.Helper()
	time.Sleep(outage)
	p.link.Connect("n2", p.followerLink)
	time.Sleep(3 * maxRetryPause)
	if got, want := p.follower.LastIndex(), p.leader.LastIndex(); got != want {
		t.Errorf("after an outage of %s the follower has %d of %d entries", outage, got, want)
	}
}

func TestReturningServerCatchesUpWithoutBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPair(t)
		for _, outage := range []time.Duration{time.Second, 12 * time.Second, time.Minute} {
			if err := p.leader.Apply(nil, 0).Error(); err != nil {
				t.Fatal(err)
			}
			p.wantCatchUp(t, outage)
			p.link.Disconnect("n2")
		}
		time.Sleep(time.Second)
	})
}

func TestServerLostDuringSnapshotCatchesUpWithoutBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPair(t)
		if err := errors.Join(p.leader.Apply(nil, 0).Error(), p.leader.Snapshot().Error()); err != nil {
			t.Fatal(err)
		}
		p.link.Connect("n2", p.followerLink) // until the snapshot is sent
		p.wantCatchUp(t, time.Minute)
	})
}
