package node

import (
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/logbridge"
	"github.com/supnode/supnode/node/agent/behaviors"
	"github.com/supnode/supnode/node/internal/actors/monitor"
	sup "github.com/supnode/supnode/supervisor"
)

// useBehaviors starts the runner of Go behaviors and registers it with the agent.
func (n *Node) useBehaviors() {
	registry := n.cfg.Behaviors
	if registry == nil {
		registry = actor.NewRegistry()
	}
	n.newCourier()
	monitors := monitor.New(adapter{n}, n.life, &n.callbacks)
	log := logbridge.ToSlog(n.log.Named("actors"))
	if n.cfg.Slog != nil {
		log = n.cfg.Slog.With("node", string(n.cfg.Name))
	}
	r := behaviors.Start(behaviors.Config{
		Node: n.cfg.Name, Registry: registry, Clock: n.clock, Router: n.courier, ActorLogger: log,
		Monitor: monitors.Monitor, Observe: monitors.Observe, Passivate: n.passivate, Queues: n.queuesMessages,
		Keep: n.saveActorCheckpoint, KeepAlarms: n.saveActorAlarms, SendOnce: n.sendOnce, Cluster: n, Now: n.now, Encode: n.cfg.EncodeMessages,
		Logger: n.log.Named("actors"), Rollbacks: func() bool { return feature.Rollbacks.In(n.version()) },
	}, n.agent.Sink)
	n.actors = r.System()
	n.courier.Use(n.actors)
	n.port.OnMessages(n.courier.Serve)
	n.agent.Use(r, registry.Names()...)
}

// Actors returns the actor system of this node.
func (n *Node) Actors() *actor.System { return n.actors }

// Ref returns a reference to a child on any node. Messages to it are sent from this node.
func (n *Node) Ref(supervisor sup.Name, child sup.ChildID) actor.Ref {
	return n.actors.Ref(string(supervisor), string(child))
}
