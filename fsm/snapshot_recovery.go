package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// maxFormer limits the recorded ancestors of a recovered cluster.
const maxFormer = 16

// Recovery holds the parameters of State.Recover.
type Recovery struct {
	Cluster string // UUID of the new cluster
	Node    sup.NodeName
	ID      string // UUID of the node's data_dir
	Raft    string // distinguishes the new Raft ID from the previous one
	Index   uint64 // log index assigned to the recovery
	Gen     uint64 // the highest generation that the disk knows of
	Wall    int64  // Unix ns
	Other   string // the disk's own cluster, if a backup of another is restored on it

	// The disk may know of revocations that are later than the state.
	Tokens  *TokenList // if set, it replaces the stored tokens; its Index is ignored
	Revoked []Revoked  // added to the revoked certificates
}

// Recover turns the state into that of a new cluster with a single server. It includes a Bump,
// because the state may be out of date. The other servers are removed and can rejoin only with
// empty data directories.
func (s *State) Recover(r Recovery) error {
	if s.cluster == "" {
		return fmt.Errorf("no cluster was bootstrapped here: there is nothing to recover")
	}
	commands := []Command{{Bump: &Bump{Gen: max(s.gen, r.Gen) + 1}}, {CarryOn: &CarryOn{}}}
	for n := range s.Nodes() {
		if n.Voter { // every server is lost or was stopped for this recovery, so its commands are dead
			commands = append(commands, Command{ReleaseNode: &ReleaseNode{Node: n.Name}})
		}
	}
	s.Apply(r.Index, Entry{Wall: r.Wall, Clock: s.clock, Commands: commands})
	tx := s.begin()
	tx.setShutdown(false)
	tx.keepRevocations(r)
	ancestor := Former{Cluster: s.cluster}
	members := s.members
	s.members, s.byName = nil, map[sup.NodeName]*member{}
	for _, m := range members {
		n := *m.node
		switch {
		case n.Name == r.Node:
			n.ID, n.Voter = r.ID, true
		case n.Voter:
			ancestor.Lost = append(ancestor.Lost, n.Name)
			continue
		}
		tx.insertMember(len(s.members), &member{node: &n, slots: m.slots, running: m.running})
	}
	former := slices.Clone(s.former)
	if r.Other != "" && r.Other != s.cluster {
		former = append(former, Former{Cluster: r.Other})
	}
	former = append(former, ancestor)
	s.former = former[max(0, len(former)-maxFormer):]
	s.cluster = r.Cluster
	if s.has(feature.RecordedServers) {
		s.servers = []Server{{Node: r.Node, ID: r.Raft}}
	}
	return s.Check()
}

// keepRevocations adopts what the disk of a recovery knows about tokens and certificates.
func (tx *txn) keepRevocations(r Recovery) {
	if r.Tokens != nil {
		tx.tokens = &TokenList{Index: r.Index, Tokens: r.Tokens.Tokens}
	}
	all := slices.Concat(tx.revoked, r.Revoked)
	slices.SortFunc(all, func(a, b Revoked) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(b.Wall, a.Wall)) })
	tx.revoked = slices.CompactFunc(all, func(a, b Revoked) bool { return a.Node == b.Node }) // the latest of each node
}

// Ancestors returns the clusters from which this one descends by recovery, oldest first.
func (s *State) Ancestors() (clusters []string) {
	for _, f := range s.former {
		clusters = append(clusters, f.Cluster)
	}
	return clusters
}

// CameFrom reports whether this cluster was recovered from the given one.
func (s *State) CameFrom(cluster string) bool {
	return slices.ContainsFunc(s.former, func(f Former) bool { return f.Cluster == cluster })
}
