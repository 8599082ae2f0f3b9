package replica

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// countingLink accepts requests unless it is broken.
type countingLink struct {
	transport
	sent   int
	broken bool
}

func (l *countingLink) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	l.sent++
	if resp.Success = !l.broken; l.broken {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func TestOnlyRedundantRequestsAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &countingLink{}
		quiet := newQuietTransport(link, 300*time.Millisecond)
		expect := func(what string, sent bool, req raft.AppendEntriesRequest) {
			t.Helper()
			before := link.sent
			_ = quiet.AppendEntries("n2", "n2", &req, new(raft.AppendEntriesResponse))
			if got := link.sent > before; got != sent {
				t.Errorf("%s: sent is %t", what, got)
			}
		}
		heartbeat := raft.AppendEntriesRequest{Term: 1}
		entry := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5}}}
		commit := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: 5}
		expect("the first heartbeat", true, heartbeat)
		expect("the next heartbeat", false, heartbeat)
		expect("an entry", true, entry)
		expect("a repeated entry", true, entry)
		expect("a new commit index", true, commit)
		expect("the same commit index", false, commit)
		for range commitRefresh/quiet.interval + 1 {
			time.Sleep(quiet.interval)
			expect("a heartbeat after the interval", true, heartbeat)
		}
		expect("the commit index after a second", true, commit)
		link.broken = true
		expect("an entry", true, entry)
		expect("a heartbeat after a failure", true, heartbeat)
		link.broken = false
		expect("the commit index after a failure", true, commit)
		expect("a heartbeat of the next term", true, raft.AppendEntriesRequest{Term: 2})

		quiet = newQuietTransport(link, minSlack)
		expect("with a short timeout, the first heartbeat", true, heartbeat)
		expect("with a short timeout, the next heartbeat", true, heartbeat)
	})
}
