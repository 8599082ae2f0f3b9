package replica

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// recordingLink accepts all entries, and records their indexes and the commit index.
type recordingLink struct {
	transport
	sent      []uint64
	committed uint64
}

func (l *recordingLink) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) error {
	l.committed = req.LeaderCommitIndex
	for _, e := range req.Entries {
		l.sent = append(l.sent, e.Index)
	}
	return nil
}

// A follower with a slow disk gets several entries in one request, which can span the end of a frozen log.
// A request with only later entries still has the commit index that a candidate needs to catch up.
func TestFreezeHoldsOnlyLaterEntriesOfARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for last, want := range map[uint64][]uint64{4: nil, 5: {5}, 6: {5, 6}, 7: {5, 6, 7}} {
			link, f := new(recordingLink), &freeze{last: last, ended: make(chan struct{})}
			trans := &retryingTransport{transport: link}
			trans.frozen.Store(f)
			req := &raft.AppendEntriesRequest{
				Term: 1, PrevLogEntry: 4, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5}, {Index: 6}, {Index: 7}},
			}
			go func() { _ = trans.AppendEntries("n2", "n2", req, new(raft.AppendEntriesResponse)) }()
			synctest.Wait()
			if !slices.Equal(link.sent, want) {
				t.Errorf("with the log frozen at %d, the follower got %v, want %v", last, link.sent, want)
			}
			if link.committed != 4 {
				t.Errorf("with the log frozen at %d, the follower got the commit index %d, want 4", last, link.committed)
			}
			close(f.ended)
		}
	})
}
