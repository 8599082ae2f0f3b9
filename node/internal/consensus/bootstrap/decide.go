package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Decision is the role of a server with an empty data directory.
type Decision struct {
	Founders Founders // if not nil, bootstrap with these; if empty, with the configured names
	Joins    bool     // the cluster exists and lists this data directory as a server
	Agent    bool     // the cluster exists and this node is not one of its servers
}

// answer is a Reply or the reason there is none.
type answer struct {
	Reply
	failure string
}

// decide returns the role of the empty server with data directory id, or nil and the reason to
// wait.
func decide(c Config, id string, answers map[sup.NodeName]answer) (_ *Decision, why string) {
	var waits []string
	emptied := ""
	waitFor := func(s peers.Server, why string) {
		waits = append(waits, fmt.Sprintf("%s at %s: %s", s.Name, s.Addr, why))
	}
	all := Founders{c.Name: id}
	for _, a := range answers { // the leader need not be a configured server
		if a.Who.Sure && a.Founders[c.Name] != id {
			if p := a.decision(c.Name, id); p != nil {
				return p, ""
			}
		}
	}
	for _, s := range c.Servers {
		a, asked := answers[s.Name]
		if !asked {
			continue // this node
		}
		if a.Founders[c.Name] == id {
			return &Decision{Founders: a.Founders}, ""
		}
		was := a.Founders[c.Name]
		if was == "" && a.Who.Known {
			was = a.Who.ID
		}
		switch {
		case a.failure != "":
			waitFor(s, a.failure)
		case was != "" && was != id:
			emptied = fmt.Sprintf("data_dir %s is empty, but node %s joined this cluster with another one (%s, according to %s). "+
				"A server that lost its votes cannot rejoin: put the directory back, or run `supnode servers replace %s`",
				c.DataDir, c.Name, was, s.Name, c.Name)
		case a.Not != "":
			waitFor(s, a.Not)
		case !a.Who.New:
			waitFor(s,
				fmt.Sprintf(
					"it belongs to an existing cluster; waiting for the leader to determine whether node %s is new or has lost its data_dir",
					c.Name))
		default:
			all[s.Name] = a.ID
		}
	}
	if majorityIsLost(all, answers) {
		emptied = fmt.Sprintf("data_dir %s is empty, and most servers of this cluster have lost their data: "+
			"restore the directories, or run `supnode raft recover` on a server that still has its data", c.DataDir)
	}
	first := peers.Names(c.Servers)[0]
	switch {
	case emptied != "":
		return nil, emptied
	case len(waits) > 0:
		return nil, strings.Join(waits, "; ")
	case first != c.Name && all[first] != "":
		return nil, fmt.Sprintf("all servers are reachable; waiting for %s to bootstrap the cluster", first)
	}
	return &Decision{Founders: all}, ""
}

// majorityIsLost reports whether the servers that still have their data are too few for a quorum.
func majorityIsLost(empty Founders, answers map[sup.NodeName]answer) bool {
	for _, a := range answers {
		if voters.IsLost(a.IDs, func(id raft.ServerID) bool {
			is := empty[rpc.NodeOf(id)]
			return is != "" && id != peers.ServerID(rpc.NodeOf(id), is)
		}) {
			return true
		}
	}
	return false
}

// decision derives the role from the leader's reply. It returns nil while the node's previous data
// directory is still a server.
func (a answer) decision(name sup.NodeName, id string) *Decision {
	listed := false
	for _, is := range a.IDs {
		listed = listed || rpc.NodeOf(is) == name
	}
	switch {
	case slices.Contains(a.IDs, peers.ServerID(name, id)):
		return &Decision{Joins: true}
	case len(a.IDs) > 0 && !listed:
		return &Decision{Agent: true}
	case !a.Who.Known && (len(a.IDs) == 0 || slices.Contains(a.IDs, peers.ServerID(name, ""))):
		return &Decision{Founders: Founders{}} // the first release bootstrapped without this node, which never registered
	}
	return nil
}
