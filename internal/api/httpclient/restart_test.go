package httpclient

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestRestartOfTheOnlyServerDependsOnItsAgents(t *testing.T) {
	type nodes = []supervisor.NodeInfo
	server, agent := supervisor.NodeInfo{Name: "n1", Role: "leader", Status: "up"}, supervisor.NodeInfo{Name: "a1", Role: "agent", Status: "up"}
	if len(DependentAgents(nodes{agent, server}, "a1"))+len(DependentAgents(nodes{agent, server, {Name: "n2", Role: "follower"}}, "n1")) > 0 {
		t.Error("an agent depends on a node that is not the only server")
	}
	agents := DependentAgents(nodes{agent, server, {Name: "a2", Role: "agent", Status: "down"}}, "n1")
	lease := new(supervisor.Duration(1e9))
	for _, c := range []struct {
		now  supervisor.NodeInfo
		want string
	}{
		{supervisor.NodeInfo{Status: "up", LeaseExpiresIn: lease}, ""},
		{supervisor.NodeInfo{Status: "left"}, ""},
		{supervisor.NodeInfo{Status: "up"}, "waiting for node a1"},
		{supervisor.NodeInfo{Status: "down"}, "a1 lost its lease"},
		{supervisor.NodeInfo{Status: "up", LeaseExpiresIn: lease, Incarnation: 1}, "a1 lost its lease"},
	} {
		c.now.Name = "a1"
		got, err := AgentsResumed("n1", agents, nodes{c.now, server, {Name: "a2", Status: "down"}})
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q, want %q", c.now, got, c.want)
		}
	}
}
