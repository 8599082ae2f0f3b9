package election

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// At most one server starts an early election, and only if a majority finds the leader gone and no
// server disagrees.
func TestFastElectionCandidate(t *testing.T) {
	t.Parallel()
	gone := func(last uint64) GoneReply { return GoneReply{Gone: true, LastIndex: last} }
	for _, c := range []struct {
		name    string
		me      sup.NodeName
		own     GoneReply
		others  map[sup.NodeName]GoneReply
		servers int
		want    bool
	}{
		{"equal logs: the first by name", "n1", gone(7), map[sup.NodeName]GoneReply{"n2": gone(7)}, 3, true},
		{"equal logs: not the second", "n2", gone(7), map[sup.NodeName]GoneReply{"n1": gone(7)}, 3, false},
		{"the longest log, whatever its name", "n2", gone(8), map[sup.NodeName]GoneReply{"n1": gone(7)}, 3, true},
		{"equal logs: the second, if the first has timed out", "n2", gone(7), map[sup.NodeName]GoneReply{"n1": {Gone: true, LastIndex: 7, TimedOut: true}}, 3, true},
		{"a shorter log than one that has timed out", "n1", gone(7), map[sup.NodeName]GoneReply{"n2": {Gone: true, LastIndex: 8, TimedOut: true}}, 3, false},
		{"a shorter log", "n1", gone(7), map[sup.NodeName]GoneReply{"n2": gone(8)}, 3, false},
		{"one of two is no majority", "n1", gone(7), nil, 2, false},
		{"alone among three: the other does not answer", "n1", gone(7), nil, 3, false},
		{"three of five, one silent", "n1", gone(7), map[sup.NodeName]GoneReply{"n3": gone(7), "n4": gone(6)}, 5, true},
		{"two of five", "n1", gone(7), map[sup.NodeName]GoneReply{"n3": gone(7)}, 5, false},
		{"one reaches the leader, or takes part in an election", "n1", gone(7), map[sup.NodeName]GoneReply{"n3": gone(7), "n4": gone(6), "n5": {LastIndex: 7}}, 5, false},
	} {
		if got := nextToLead(c.me, c.own, c.others, c.servers); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
