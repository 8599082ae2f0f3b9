package voters

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Holdings lists the bundles that each server has synced. A server that did not answer is absent.
type Holdings map[raft.ServerID]map[sup.Digest]bool

// Majority reports whether most of the voters have a bundle.
func (h Holdings) Majority(d sup.Digest, voters []raft.ServerID) bool {
	return 2*h.count(d, voters) > len(voters)
}

func (h Holdings) count(d sup.Digest, servers []raft.ServerID) (n int) {
	for _, id := range servers {
		if h[id][d] {
			n++
		}
	}
	return n
}

// Blocks returns the reason that a change must wait for the listed bundles, or "". It keeps every
// bundle on a majority of the voters. A bundle that no server has blocks nothing.
func (h Holdings) Blocks(m Move, listed []sup.Digest, voters []raft.ServerID) string {
	if len(listed) == 0 || m.Vote == "" && !slices.Contains(voters, m.Remove) {
		return ""
	}
	silent := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return h[id] != nil })
	if 2*len(silent) > len(voters) { // they could be the only ones that have a bundle
		return "most servers have not reported their bundles"
	}
	remaining := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return id == m.Remove })
	for _, d := range listed {
		switch {
		case h.count(d, voters) == 0:
		case m.Vote != "" && !h[m.Vote][d]:
			return fmt.Sprintf("%s is still fetching bundle %s", rpc.NodeOf(m.Vote), d.Short())
		case m.Vote == "" && !h.Majority(d, remaining):
			return fmt.Sprintf("a majority of the remaining servers must first fetch bundle %s", d.Short())
		}
	}
	return ""
}
