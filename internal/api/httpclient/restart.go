package httpclient

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/supervisor"
)

// DependentAgents returns the agents whose commands depend on a restart in place of the named node:
// those that are up, if it is the only server.
func DependentAgents(nodes []supervisor.NodeInfo, name supervisor.NodeName) (agents []supervisor.NodeInfo) {
	for _, n := range nodes {
		switch {
		case (n.Role == "agent") == (n.Name == name):
			return nil
		case n.Name != name && isUp(n):
			agents = append(agents, n)
		}
	}
	return agents
}

// AgentsResumed checks the DependentAgents of a restart that is done. It describes one that has yet to
// return to an ordinary lease, or returns an error if one has lost its lease, and so its commands.
func AgentsResumed(server supervisor.NodeName, agents, now []supervisor.NodeInfo) (waiting string, err error) {
	for _, was := range agents {
		switch i := slices.IndexFunc(now, func(n supervisor.NodeInfo) bool { return n.Name == was.Name }); {
		case i < 0 || now[i].Status == "left":
		case now[i].Incarnation != was.Incarnation || !isUp(now[i]):
			return "", &supervisor.Problem{Code: supervisor.CodeRestartFailed, Node: server, Detail: fmt.Sprintf(
				"node %s has restarted, but node %s lost its lease meanwhile, which stopped its commands", server, was.Name)}
		case now[i].LeaseExpiresIn == nil || *now[i].LeaseExpiresIn <= 0:
			waiting = fmt.Sprintf("%s: waiting for node %s to renew its lease", server, was.Name)
		}
	}
	return waiting, nil
}

func isUp(n supervisor.NodeInfo) bool { return n.Status == "up" || n.Status == "draining" }
