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
		link, leads, large := &countingLink{}, true, false
		quiet := newQuietTransport(link, 300*time.Millisecond, func() bool { return leads }, func() bool { return large })
		expect := func(what string, req raft.AppendEntriesRequest, sent int, wait time.Duration) {
			t.Helper()
			began := time.Now()
			link.sent = 0
			_ = quiet.AppendEntries("n2", "n2", &req, new(raft.AppendEntriesResponse))
			if link.sent != sent || time.Since(began) != wait {
				t.Errorf("%s: sent %d times after %s", what, link.sent, time.Since(began))
			}
		}
		heartbeat := raft.AppendEntriesRequest{Term: 1}
		entry := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 5}}}
		uncommitted := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: 4}
		commit := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: 5}
		quiet.wake(5)
		expect("an uncommitted log", uncommitted, 1, 0)
		expect("an uncommitted log again", uncommitted, 1, 0)
		expect("a new commit index", commit, 1, 0)
		time.Sleep(30 * time.Millisecond)
		expect("an entry between two ticks", entry, 1, 0)
		expect("a heartbeat right after it", heartbeat, 1, 70*time.Millisecond)
		time.Sleep(quiet.interval)
		expect("a later heartbeat", heartbeat, 1, 0)
		expect("an entry", entry, 1, 0)
		expect("the same commit index", commit, 1, commitRefresh-2*quiet.interval)
		time.Sleep(quiet.interval)
		link.broken = true
		expect("a failing heartbeat", heartbeat, 1, 0)
		link.broken = false
		expect("the commit index after a failure", commit, 1, 0)
		time.AfterFunc(time.Millisecond, func() { quiet.wake(6) })
		expect("the commit index until the log grows", commit, 0, time.Millisecond)
		expect("the commit index after the log grew", commit, 1, 0)
		expect("a heartbeat of a busy leader", heartbeat, 1, 0)
		time.Sleep(busyPeriod)
		expect("a heartbeat after a pause", heartbeat, 1, 0)
		large = true
		expect("a heartbeat in a large cluster", heartbeat, 1, 0)
		leads, large = false, false
		expect("a heartbeat that outlasts the leadership", heartbeat, 0, quiet.interval-time.Millisecond)
		expect("another entry", entry, 1, 0)
		time.AfterFunc(time.Millisecond, quiet.stop)
		expect("a heartbeat during a shutdown", heartbeat, 0, time.Millisecond)
		expect("a heartbeat of the next term", raft.AppendEntriesRequest{Term: 2}, 1, 0)

		quiet = newQuietTransport(link, minSlack, quiet.leads, quiet.large)
		expect("with a short timeout, the first heartbeat", heartbeat, 1, 0)
		expect("with a short timeout, the next heartbeat", heartbeat, 1, 0)
	})
}
