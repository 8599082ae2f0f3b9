package replica

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// stalledReader returns nothing until it is closed.
type stalledReader chan struct{}

func (r stalledReader) Read([]byte) (int, error) {
	<-r
	return 0, io.EOF
}

func TestStalledSnapshotTransferIsAbandoned(t *testing.T) {
	t.Parallel()
	withLeader(t, profile{writeGap: time.Hour}, func(t *testing.T, c *randomCluster, leader *process) {
		follower, stalled := followerOf(c, leader), make(stalledReader)
		defer close(stalled)
		req := &raft.InstallSnapshotRequest{RPCHeader: leader.header(), Term: leader.Raft.CurrentTerm(), LastLogIndex: 99, LastLogTerm: 1, Size: 9}
		c.tasks.Go(func() {
			_ = leader.trans.InstallSnapshot(follower.id, raft.ServerAddress(follower.id), req, new(raft.InstallSnapshotResponse), stalled)
		})
		time.Sleep(IOTimeout)
		if v, detail := c.checkProgress(); v != "" {
			t.Errorf("during the transfer, %s: %s", v, detail)
		}
		time.Sleep(stalledTransferTimeouts * IOTimeout)
		c.checker.mu.Lock()
		defer c.checker.mu.Unlock()
		if !strings.Contains(c.report(), "cannot receive a snapshot") {
			t.Error("the follower still waits for the snapshot")
		}
	})
}
