package peers

import (
	"testing"
)

// A recovered server stops if a server that was declared lost responds, unless that server's disk is
// new.
func TestPeerMayHavePreviousClusterLog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		who  WhoReply
		want bool
	}{
		{"a server of the cluster", WhoReply{Cluster: "a", Log: 9}, true},
		{"a leaderless server that stopped before recording its cluster", WhoReply{Log: 9}, true},
		{"a new disk", WhoReply{New: true}, false},
		{"a new disk during bootstrap", WhoReply{New: true, Log: 1}, false},
		{"a new disk on a node that is now an agent", WhoReply{}, false},
	} {
		if got := c.who.HasState(); got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}
