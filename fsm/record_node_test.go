package fsm

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// From version 2, a node's record holds the time of its last status change, because the event may
// have been evicted.
func TestNodeStatusTimestamp(t *testing.T) {
	for version, want := range map[int]bool{1: false, 2: true} {
		s := New()
		apply := func(c Command) Result {
			return s.Apply(s.index+1, Entry{Clock: s.clock + 1, Wall: int64(s.index+1) * 1e9, Commands: []Command{c}}).Results[0]
		}
		since := func(what string) {
			t.Helper()
			if got := s.Node("a").Since; want && got != s.wall || !want && got != 0 {
				t.Errorf("version %d: the node is %s since %d, want %d (now) if the version records it (%t), or else 0",
					version, what, got, s.wall, want)
			}
		}
		apply(Command{Bootstrap: &Bootstrap{Cluster: "c", Version: version, Settings: Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9, FastFailover: "off", EventHistory: 4096}}})
		apply(Command{Establish: &Establish{Term: 1, Leader: "n1"}})
		session := apply(Command{Register: &Register{Node: "a", ID: "id", Level: 2}}).Session
		since("up")
		drain := func(undo bool) {
			apply(Command{Request: &Request{Key: string(rune('a' + s.index)), Hash: []byte{1}}, Drain: &Drain{Node: "a", Undo: undo}})
		}
		drain(false)
		since("drained")
		drain(true)
		since("up again")
		apply(Command{NodeDown: &NodeDown{Node: sup.NodeName("a"), Session: session, Why: "gone"}})
		since("down")
	}
}
