package peers

import (
	"testing"
)

// A server that was declared lost and answers ends the recovered one, unless its disk is new.
func TestPeerMayHavePreviousClusterLog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		who  WhoReply
		want bool
	}{
		{"a server of the cluster", WhoReply{Reads: 2, Cluster: "a", Log: 9}, true},
		{"one that was ended before it noted its cluster, and has no leader now", WhoReply{Reads: 2, Log: 9}, true},
		{"one of the first release, which tells neither", WhoReply{}, true},
		{"a new disk", WhoReply{Reads: 2, New: true}, false},
		{"a new disk that begins", WhoReply{Reads: 2, New: true, Log: 1}, false},
		{"a new disk of the first release", WhoReply{New: true}, false},
		{"a new disk of what is an agent now", WhoReply{Reads: 2}, false},
	} {
		if got := c.who.HasState(); got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}
