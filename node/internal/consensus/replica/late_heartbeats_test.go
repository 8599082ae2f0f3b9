package replica

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/clustersize"
	sup "github.com/supnode/supnode/supervisor"
)

// delayedLink answers each request after a delay.
type delayedLink struct {
	transport
	delay time.Duration
	err   error
	sent  atomic.Int32
}

func (l *delayedLink) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	l.sent.Add(1)
	time.Sleep(l.delay)
	resp.Success = l.err == nil
	return l.err
}

func stateWithNodes(n int) *fsm.State {
	s := fsm.New()
	commands := []fsm.Command{{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}}}
	for i := range n {
		name := fmt.Sprint("n", i)
		commands = append(commands, fsm.Command{Register: &fsm.Register{Node: sup.NodeName(name), ID: name, Addr: name + ":7101", Level: format.Version}})
	}
	s.Apply(1, fsm.Entry{Commands: commands})
	return s
}

func TestF4OnlyLateHeartbeatsOfALargeClusterAreExtended(t *testing.T) {
	const ms = time.Millisecond
	heartbeat := raft.AppendEntriesRequest{Term: 1}
	for _, c := range []struct {
		name  string
		nodes int
		req   raft.AppendEntriesRequest
		delay time.Duration
		err   error
		want  []string // the duration and the result of successive requests
	}{
		{"timely", clustersize.Large, heartbeat, ms, nil, []string{"1ms", "1ms"}},
		{"late", clustersize.Large, heartbeat, 450 * ms, nil, []string{"100ms", "100ms", "250ms"}},
		{"isolated", clustersize.Large, heartbeat, time.Second, io.EOF, []string{"100ms", "100ms", "800ms failed", "1s failed"}},
		{"refused", clustersize.Large, heartbeat, ms, io.EOF, []string{"1ms failed", "1ms failed"}},
		{"small cluster", clustersize.Large - 1, heartbeat, 450 * ms, nil, []string{"450ms"}},
		{"next term", clustersize.Large, raft.AppendEntriesRequest{Term: 2}, 450 * ms, nil, []string{"450ms"}},
		{"entries", clustersize.Large, raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1}}}, 450 * ms, nil, []string{"450ms"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			link := &delayedLink{}
			late := newLateHeartbeatTransport(link, 300*ms)
			late.noteSize(stateWithNodes(c.nodes))
			send := func(req raft.AppendEntriesRequest) string {
				began, resp := time.Now(), new(raft.AppendEntriesResponse)
				if late.AppendEntries("n2", "n2", &req, resp) != nil || !resp.Success {
					return time.Since(began).String() + " failed"
				}
				return time.Since(began).String()
			}
			send(heartbeat)
			link.delay, link.err = c.delay, c.err
			var got []string
			for range c.want {
				got = append(got, send(c.req))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
		})
	}
}

// Raft pauses between its calls, so a call that only collected a result would delay the follower's next heartbeat.
func TestF4AnswerDuringRaftsPauseDelaysNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &delayedLink{delay: 120 * time.Millisecond}
		late := newLateHeartbeatTransport(link, 300*time.Millisecond)
		late.large.Store(true)
		for range 4 {
			_ = late.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{Term: 1}, new(raft.AppendEntriesResponse))
			time.Sleep(50 * time.Millisecond)
		}
		if sent := link.sent.Load(); sent != 4 {
			t.Errorf("four calls sent %d heartbeats", sent)
		}
	})
}
