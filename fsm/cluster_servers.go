package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// setServers records the Raft membership.
func (tx *txn) setServers(c *Servers) Result {
	if !tx.has(feature.RecordedServers) || len(c.List) == 0 || slices.Equal(tx.servers, c.List) {
		return stale()
	}
	before := tx.servers
	tx.servers = slices.Clone(c.List)
	tx.forgetLostServers(tx.isServer) // a lost server that is listed again has been replaced
	for _, m := range tx.members {
		if voter := tx.isServer(m.node.Name); voter != m.node.Voter {
			n := m.edit()
			// If the server was removed while a new data directory was replacing its old one, Node.Heir
			// remembers the new directory, so that Succeeds still lets it register.
			n.Voter, n.Heir = voter, ""
			if disk := newestDiskID(before, n.Name); !voter && disk != n.ID {
				n.Heir = disk
			}
			tx.noteNode(n.Name)
		}
	}
	return Result{Status: OK}
}

// Servers returns the recorded Raft configuration, or nil if there is none. The slice must not be
// modified.
func (s *State) Servers() []Server { return s.servers }

// Succeeds reports whether the data directory id is the latest replacement of server n.
func (s *State) Succeeds(n sup.NodeName, id string) bool {
	last := newestDiskID(s.servers, n)
	if m := s.member(n); m != nil && !s.isServer(n) {
		last = m.node.Heir
	}
	return last != "" && last == id
}

// newestDiskID returns a server's most recently listed data directory ID. It is empty if the server is
// unlisted or identified by name alone.
func newestDiskID(list []Server, n sup.NodeName) (id string) {
	for _, l := range list {
		if l.Node == n {
			id = l.ID
		}
	}
	return id
}

// forgetLostServers drops the servers that have been replaced or removed since a recovery from Former.Lost.
func (tx *txn) forgetLostServers(gone func(sup.NodeName) bool) {
	for i, f := range tx.former {
		if slices.ContainsFunc(f.Lost, gone) {
			tx.former = slices.Clone(tx.former)
			tx.former[i].Lost = slices.DeleteFunc(slices.Clone(f.Lost), gone)
		}
	}
}
