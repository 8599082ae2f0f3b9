package sim

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// shutdownTree is the supervisor whose stop order a cluster shutdown must keep. Its keys sort in start order.
const shutdownTree = "ordered"

// launcher is the last child of that supervisor in a plan with Survivors.
const launcher = "launcher"

// planShutdown starts a supervisor across the nodes and then shuts the cluster down.
func (w *World) planShutdown() {
	if !w.plan.Shutdown {
		return
	}
	spec := sup.Spec{Name: shutdownTree, Intensity: new(sup.DefaultIntensity), Strategy: pick(w, []sup.Strategy{sup.OneForOne, sup.OneForAll, sup.RestForOne})}
	for i := range 8 {
		spec.Children = append(spec.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("c", i)), Behavior: behaviorCommand, Selector: sup.Random,
			ShutdownTimeout: new(sup.DefaultShutdownTimeout)})
	}
	var onShutdown func()
	if w.plan.Survivors {
		for i := range spec.Children {
			spec.Children[i].ShutdownTimeout = new(sup.Duration(second))
		}
		spec.Children = append(spec.Children, sup.ChildSpec{ID: launcher, Behavior: behaviorCommand, ShutdownTimeout: new(sup.Duration(60 * second))})
		onShutdown = w.limitShutdown
	}
	w.after(2*second, tagClient, func() {
		w.operate(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}, func() {
			w.operate(fsm.Command{ShutdownCluster: &fsm.ShutdownCluster{}}, onShutdown)
		})
	})
}

// limitShutdown gives every node a deadline that suffices for all timeouts except the launcher's.
func (w *World) limitShutdown() {
	for _, h := range w.hosts {
		if h.proc != nil {
			h.proc.agent.leave(11 * second)
		}
	}
}

// hasSurvivor reports whether the main process exits at the stop signal, while another process stays.
func (l *life) hasSurvivor() bool { return l.key == sup.Key{Supervisor: shutdownTree, Child: launcher} }

// idleAfterShutdown keeps the process of a node that has left alive, as a server, until the faults end.
func (a *agentDriver) idleAfterShutdown() {
	w := a.p.h.w
	if a.over = true; a.stream != nil {
		a.stream.leaderLearns(w.net.delay())
	}
	w.at(w.plan.Until, tagBoot, func() { a.p.h.kill(w.upTo(second)) })
}

// checkShutdownOrder checks that no later child is running when a child is asked to stop (P4). A stop
// that outlasts the shutdown's time ends that order, but must leave the remaining children time to stop.
func (w *World) checkShutdownOrder(l *life, timeout int64) {
	if l.key.Supervisor != shutdownTree || w.calm {
		return
	}
	w.stats.ShutdownStops++
	if w.plan.Survivors {
		if timeout < second/2 {
			w.fail("I6", "the shutdown leaves %s on %s only %d ns to stop", l.key, l.h.name, timeout)
		}
		return
	}
	others, _ := w.ledger.siblings(l)
	for _, o := range others {
		if o.key.Child > l.key.Child {
			w.fail("I6", "the shutdown stops %s on %s while %s is running on %s", l.key, l.h.name, o.key, o.h.name)
		}
	}
}
