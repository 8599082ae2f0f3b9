package voters

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/rpc"
)

// Found is a configured server with the result of the leader's probe.
type Found struct {
	raft.Server
	Not string // why it is unreachable or behind; empty if it has the leader's log
}

// Move is a configuration change. The zero value changes nothing.
type Move struct {
	Vote   raft.ServerID // server to promote
	Remove raft.ServerID
}

// Next returns the next step of the pending joins (B3), and the reasons the others must wait. A
// server is promoted once it and all voters that are not being replaced have the leader's log;
// otherwise the new quorum might depend on a server without acknowledged entries. The replaced
// server is removed afterwards, if a quorum remains.
func Next(conf []Found) (m Move, waits map[raft.ServerID]string) {
	waits = map[raft.ServerID]string{}
	for i, s := range conf {
		votes := s.Suffrage == raft.Voter
		replaced := slices.ContainsFunc(conf[i+1:], func(later Found) bool {
			return rpc.NodeOf(later.ID) == rpc.NodeOf(s.ID) && (later.Suffrage == raft.Voter || !votes)
		})
		next, why := Move{Vote: s.ID}, ""
		switch {
		case replaced && votes:
			next, why = Move{Remove: s.ID}, MayRemove(conf, s.ID)
		case replaced: // emptied again before it had a vote
			next = Move{Remove: s.ID}
		case votes:
			continue
		default:
			why = mayVote(conf, s)
		}
		if why != "" {
			waits[s.ID] = why
		} else if m == (Move{}) {
			m = next
		}
	}
	return m, waits
}

// mayVote returns the reason s cannot be promoted yet, or "".
func mayVote(conf []Found, s Found) string {
	if s.Not != "" {
		return s.Not
	}
	for i, v := range conf {
		replaced := slices.ContainsFunc(conf[i+1:], func(later Found) bool { return rpc.NodeOf(later.ID) == rpc.NodeOf(v.ID) })
		if v.Suffrage == raft.Voter && v.Not != "" && !replaced {
			return fmt.Sprintf("it becomes a voter when all other servers are up; %s: %s", rpc.NodeOf(v.ID), v.Not)
		}
	}
	return ""
}

// MayRemove returns the reason a voter cannot be removed, or "". A majority of the remaining voters
// must be up and have the leader's log (B6).
func MayRemove(conf []Found, id raft.ServerID) string {
	stay, have := 0, 0
	var without []string
	for _, s := range conf {
		if s.Suffrage != raft.Voter || s.ID == id {
			continue
		}
		if stay++; s.Not == "" {
			have++
		} else {
			without = append(without, fmt.Sprintf("%s: %s", rpc.NodeOf(s.ID), s.Not))
		}
	}
	if have > stay/2 {
		return ""
	}
	if stay == 0 {
		return "it is the only server"
	}
	return fmt.Sprintf("no majority would remain: of %d remaining servers, %d would be up to date (%s)",
		stay, have, strings.Join(without, "; "))
}

// IsLost reports whether the voters that are not gone are too few for a quorum.
func IsLost(all []raft.ServerID, gone func(raft.ServerID) bool) bool {
	left := slices.DeleteFunc(slices.Clone(all), gone)
	return len(left) < len(all) && 2*len(left) <= len(all)
}

// Joins reports whether s is part of an unfinished join or replacement.
func Joins(conf []raft.Server, s raft.Server) bool {
	return s.Suffrage != raft.Voter || slices.ContainsFunc(conf, func(o raft.Server) bool {
		return o.ID != s.ID && rpc.NodeOf(o.ID) == rpc.NodeOf(s.ID)
	})
}
