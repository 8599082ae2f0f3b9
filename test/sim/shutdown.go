package sim

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// shutdownTree is the supervisor whose stop order a cluster shutdown must keep. Its keys sort in start order.
const shutdownTree = "ordered"

// planShutdown starts a supervisor across the nodes and then shuts the cluster down.
func (w *World) planShutdown() {
	if !w.plan.Shutdown {
		return
	}
	spec := sup.Spec{Name: shutdownTree, Strategy: pick(w, []sup.Strategy{sup.OneForOne, sup.OneForAll, sup.RestForOne})}
	for i := range 8 {
		spec.Children = append(spec.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("c", i)), Behavior: behaviorCommand, Selector: sup.Random})
	}
	w.after(2*second, tagClient, func() {
		w.operate(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}, func() {
			w.operate(fsm.Command{ShutdownCluster: &fsm.ShutdownCluster{}}, nil)
		})
	})
}

// idleAfterShutdown keeps the process of a node that has left alive, as a server, until the faults end.
func (a *agentDriver) idleAfterShutdown() {
	w := a.p.h.w
	if a.over = true; a.stream != nil {
		a.stream.leaderLearns(w.net.delay())
	}
	w.at(w.plan.Until, tagBoot, func() { a.p.h.kill(w.upTo(second)) })
}

// checkShutdownOrder checks that no later child is running when a child is asked to stop (P4).
func (w *World) checkShutdownOrder(l *life) {
	if l.key.Supervisor != shutdownTree || w.calm {
		return
	}
	w.stats.ShutdownStops++
	others, _ := w.ledger.siblings(l)
	for _, o := range others {
		if o.key.Child > l.key.Child {
			w.fail("I6", "the shutdown stops %s on %s while %s is running on %s", l.key, l.h.name, o.key, o.h.name)
		}
	}
}
