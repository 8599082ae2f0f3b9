package behaviors

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// Config configures a Runner.
type Config struct {
	Node     sup.NodeName
	Registry *actor.Registry  // nil = no behaviors
	Clock    clock.Clock      // the one of the leases
	Router   actorhost.Router // carries messages to other nodes; nil = none are carried
	// Monitor watches children on other nodes; see actor.Options. It may be nil.
	Monitor func(actor.Ref, func(actor.Exit)) (cancel func())
	// Keep and KeepAlarms save checkpoints; see actor.Options. They may be nil.
	Keep       func(ctx context.Context, k actor.Key, inc actor.Incarnation, seq uint64, state []byte) error
	KeepAlarms func(context.Context, actorhost.AlarmWrite) error
	// Queues reports whether the cluster queues durable messages; see actor.Options. It may be nil.
	Queues func(context.Context) (bool, error)
	// Rollbacks is optional; see actor.Options.
	Rollbacks func() bool
	// Cluster is the node API that behaviors can use.
	Cluster actor.Cluster
	// Now, SendOnce, Observe, Passivate and ActorLogger are optional; see actor.Options.
	Now         func() time.Time
	SendOnce    func(ctx context.Context, key string, to actor.Key, in actor.Incoming, cast bool) ([]byte, error)
	Observe     func(child actor.Key, up func(actor.Incarnation), down func(actor.Exit)) (cancel func())
	Passivate   func(context.Context, actor.Key, actor.Incarnation) error
	ActorLogger *slog.Logger
	Encode      bool         // encode local messages too; see actorhost.Options
	Logger      hclog.Logger // default none
}

// Runner runs Go behaviors. It implements agent.Runner.
type Runner struct {
	system *actorhost.System
	lease  *lease
	sink   func(agent.Event)
	log    hclog.Logger
}

// Start makes a runner whose events go to sink. It runs nothing before its first lease.
func Start(c Config, sink func(agent.Event)) *Runner {
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	r := &Runner{lease: newLease(c.Clock), sink: sink, log: c.Logger}
	r.system = actor.NewSystem(actorhost.Options{
		Node: string(c.Node), Registry: c.Registry, Watch: watch{r}, Open: r.lease.open, Router: c.Router,
		Monitor: c.Monitor, Keep: c.Keep, Cluster: c.Cluster, Encode: c.Encode,
		Rollbacks:  c.Rollbacks,
		KeepAlarms: c.KeepAlarms, Queues: c.Queues, SendOnce: c.SendOnce, Observe: c.Observe,
		Passivate: c.Passivate, Logger: c.ActorLogger, Now: c.Now, Pauses: r.lease.pauses,
	})
	return r
}

// System returns the runner's actor system.
func (r *Runner) System() *actorhost.System { return r.system }

// Spawn implements agent.Runner.
func (r *Runner) Spawn(sp agent.Spawn) {
	var scheduledAt time.Time
	if sp.Attempt != nil {
		scheduledAt = time.UnixMilli(sp.Attempt.ScheduledAt).UTC()
	}
	err := r.system.Spawn(actorhost.Spec{
		Key: keyOf(sp.Key), Incarnation: actor.Incarnation(sp.Inc.Token()), Behavior: sp.Behavior, Args: sp.Args,
		State: sp.State, Alarms: sp.Alarms, Secrets: sp.SecretVariables(), MayEnd: sp.MayEnd, ScheduledAt: scheduledAt,
		InitTimeout: time.Duration(sp.InitTimeout), ShutdownTimeout: time.Duration(sp.ShutdownTimeout),
	})
	if err != nil {
		r.sink(agent.Ended{Key: sp.Key, Inc: sp.Inc, Reason: sup.ExitError, Detail: err.Error(), InitFailed: true})
	}
}

// Stop implements agent.Runner.
func (r *Runner) Stop(st agent.Stop) {
	r.system.Stop(keyOf(st.Key), actor.Incarnation(st.Inc.Token()), time.Duration(st.Timeout))
}

// Kill implements agent.Runner.
func (r *Runner) Kill(k agent.Kill) {
	r.system.Kill(keyOf(k.Key), actor.Incarnation(k.Inc.Token()))
}

// Offer passes a durable message to its recipient.
func (r *Runner) Offer(o agent.Offer) {
	r.system.Offer(keyOf(o.Key), actor.Incarnation(o.Inc.Token()),
		alarm.Offer{After: o.After, From: keyOf(o.From), Data: o.Data, Failures: o.Failures})
}

// Lease implements agent.Runner.
func (r *Runner) Lease(l agent.Lease) { r.lease.extend(l.Deadline) }

// Fence implements agent.Runner.
func (r *Runner) Fence() {
	r.lease.end()
	r.system.KillAll("node lease expired")
}

// Close implements agent.Runner. It blocks on a hanging handler until the fence exits the process.
func (r *Runner) Close() {
	r.lease.end()
	r.system.Close()
}

// watch tells the sink what the actors do.
type watch struct{ r *Runner }

func (w watch) Started(k actor.Key, inc actor.Incarnation) {
	w.r.sink(agent.Started{Key: sup.KeyOf(k), Inc: incOf(inc)})
}

func (w watch) Ended(e actor.Exit) {
	w.r.sink(agent.Ended{
		Key: sup.KeyOf(e.Key), Inc: incOf(e.Incarnation), Reason: sup.ExitReason(e.Reason),
		Detail: e.Detail, Cause: e.Cause, InitFailed: e.InitFailed, Unfit: e.Unfit, RolledBack: e.RolledBack,
		Undecodable: e.Undecodable, Unreadable: e.Unfit,
	})
}

func (w watch) Unhandled(k actor.Key, typ string) {
	w.r.log.Debug("unhandled cast", "supervisor", k.Supervisor, "child", k.Child, "type", typ)
}

func (w watch) Hanging(k actor.Key, inc actor.Incarnation) {
	w.r.log.Warn("child is hanging: it was stopped but its code has not returned", "supervisor", k.Supervisor, "child", k.Child,
		"incarnation", uint64(inc))
	w.r.sink(agent.Hanging{Key: sup.KeyOf(k), Inc: incOf(inc)})
}

func keyOf(k sup.Key) actor.Key {
	return actor.Key{Supervisor: string(k.Supervisor), Child: string(k.Child)}
}

func incOf(t actor.Incarnation) sup.Incarnation { return sup.IncarnationOf(uint64(t)) }

var _ agent.Runner = (*Runner)(nil)
