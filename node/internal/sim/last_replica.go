package sim

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const pairSupervisor sup.Name = "pair"

// operatePair repeatedly cuts off the host of one of two replicas and, before its lease expires, asks
// for a change that would stop the other.
func (w *World) operatePair() {
	if w.calm {
		return
	}
	again := func(fsm.Result, int64) {
		w.stats.Rollouts++
		w.after(200*millisecond, tagClient, w.operatePair)
	}
	victim := w.pairVictim()
	if victim == nil {
		newRequest(w.people[0], applyPair(2, w.pairVersion), again).send()
		return
	}
	w.isolated = victim
	d := 2 * w.raft.lease().TTL
	w.isolate(victim, d)
	w.after(d, tagFault, func() { w.isolated = nil })
	c := fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: pairSupervisor}}
	switch w.rng.IntN(3) {
	case 0:
		c = applyPair(1, w.pairVersion)
	case 1:
		w.pairVersion++
		c = applyPair(2, w.pairVersion)
	}
	w.after(20*millisecond, tagClient, newRequest(w.people[0], c, again).send)
}

func applyPair(count, version int) fsm.Command {
	web := sup.ChildSpec{ID: "web", Count: &count, Behavior: behaviorCommand, ShutdownTimeout: new(sup.Duration(200 * millisecond)),
		Args: sup.Args(sup.ExecArgs{Command: "/web"}, version)}
	spec, err := sup.Spec{Name: pairSupervisor, Intensity: new(sup.DefaultIntensity), Selector: sup.SpreadReplicas, Children: []sup.ChildSpec{web}}.Prepared()
	if err != nil {
		panic(err)
	}
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

// pairVictim returns a host other than the leader's that runs one of two serving replicas, or nil.
func (w *World) pairVictim() *host {
	serving := w.servingPair()
	if w.isolated != nil || len(serving) != 2 || serving[0].h == serving[1].h {
		return nil
	}
	i := w.rng.IntN(2)
	if serving[i].h == w.raft.lastLeader.p.h {
		i = 1 - i
	}
	return serving[i].h
}

// servingPair returns the replicas that clients can use.
func (w *World) servingPair() (serving []*life) {
	for _, h := range w.hosts {
		for _, l := range h.lives {
			if l.key.Supervisor == pairSupervisor && l.inited && !l.stopping && h != w.isolated {
				serving = append(serving, l)
			}
		}
	}
	return serving
}

// checkLastReplica runs when a process receives a stop order.
func (w *World) checkLastReplica(l *life) {
	if w.isolated == nil || w.calm || l.key.Supervisor != pairSupervisor {
		return
	}
	w.stats.Turns++
	if slices.Equal(w.servingPair(), []*life{l}) {
		w.fail("S52", "%s is the last replica that serves, because %s is cut off", l.key, w.isolated.name)
	}
}
