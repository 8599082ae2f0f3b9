package actors

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
)

// agentBehavior is registered only on agents, so its children never run on a server.
const agentBehavior = "idle"

// agentStarts counts the children that have started on the agents of this process.
var agentStarts atomic.Int64

// StartAgents starts a process that hosts n agents and returns its index. Each agent is a complete
// node with its own data directory, port, connections and lease.
func (c *Cluster) StartAgents(ctx context.Context, n int) (int, error) {
	i := len(c.running)
	c.running = append(c.running, nil)
	if err := c.launch(i, n); err != nil {
		return 0, err
	}
	return i, c.ready(ctx, i)
}

// AgentStarts returns how many children have ever started in the given agent processes.
func (c *Cluster) AgentStarts(ctx context.Context, processes ...int) (n int, err error) {
	for _, i := range processes {
		a, err := c.ask(ctx, i, request{})
		if err != nil {
			return 0, err
		}
		n += a.Starts
	}
	return n, nil
}

func runAgents(o options) error {
	runtime.GOMAXPROCS(1) // idle threads would spin on the cores that the servers need
	p := &process{}
	for i := range o.Agents {
		cfg, err := o.nodeConfig(fmt.Sprintf("a%d-%d", o.Index, i))
		if err != nil {
			return err
		}
		cfg.RPC.Listen = fmt.Sprintf("%s.%d:%d", o.Network, o.Index+1, firstPort+i)
		cfg.Behaviors.Register(actor.New(agentBehavior, func(*actor.Context, struct{}) (struct{}, error) {
			agentStarts.Add(1)
			return struct{}{}, nil
		}))
		if p.node, err = node.Start(context.Background(), cfg); err != nil {
			return err
		}
		p.nodes = append(p.nodes, p.node)
	}
	return p.serve()
}
