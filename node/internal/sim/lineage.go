package sim

import (
	"cmp"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// lineagePlan replaces the state of a cluster of one server while its only agent keeps running.
type lineagePlan int

const (
	restoreTwice   lineagePlan = iota + 1 // Q6
	rebuildServers                        // Q7
)

// rebuild is what a server with an empty disk knows about the agents of the previous cluster.
type rebuild struct {
	cluster           int   // hosts of earlier clusters cannot follow
	contacted         bool  // by one of them
	electedAt, keptAt int64 // true time; keptAt is the last report of keep commands
}

func (w *World) planLineage() {
	if w.plan.Lineage == 0 {
		return
	}
	server, other := w.hosts[0], w.hosts[1]
	mode := pick(w, []sup.OnDisconnect{sup.DisconnectStop, sup.DisconnectKeep})
	var startOn func(*host)
	startOn = func(h *host) {
		c := sup.ChildSpec{ID: "c", Behavior: behaviorCommand, Selector: sup.OnNode(h.name), OnDisconnect: mode}
		c.ShutdownTimeout = new(sup.DefaultShutdownTimeout)
		spec := sup.Spec{Name: "lineage", Intensity: new(sup.DefaultIntensity), Children: []sup.ChildSpec{c}}
		start := fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}
		newRequest(w.people[0], start, func(r fsm.Result, _ int64) {
			if r.Problem != nil && r.Problem.Code == sup.CodeNoAvailableNode { // h has not registered yet
				startOn(h)
			}
		}).send()
	}
	w.after(2*second, tagClient, func() { startOn(other) })
	w.after(3*second, tagFault, func() {
		if w.plan.Lineage == restoreTwice {
			w.restoreTwice(server, other)
			return
		}
		w.rebuildServer(server, other)
		startOn(server)
	})
}

// restoreTwice creates sibling clusters with the same generation. The agent joins the first, and may
// miss the hold of the second.
func (w *World) restoreTwice(server, other *host) {
	b, gen := w.raft.stateOnDisk(&server.disk), server.gen
	w.raft.recover(server, &b)
	w.after(6*second, tagFault, func() {
		if w.percent(50) {
			w.cutFor(other, server, 6*second)
			w.resetTokens()
		}
		server.gen = gen
		w.raft.recover(server, &b)
	})
}

// rebuildServer restarts the server with an empty disk. The operator empties the agent's much later.
func (w *World) rebuildServer(server, other *host) {
	const downtime = 50 * millisecond
	wipe := func(h *host) {
		h.kill(downtime)
		h.empty()
		h.waits, h.cluster = false, w.clusters
	}
	w.clusters++
	w.rebuild.cluster = w.clusters
	wipe(server)
	server.disk.runs = true
	w.raft.restartLog(backup{}, 0, stateOptions.New())
	w.raft.conf, w.raft.good, server.disk.epoch = nil, w.now+downtime, w.raft.epoch
	w.resetTokens()
	w.oldLeasesEnd = 0
	for _, l := range other.lives {
		l.forgotten = false // unlike after a restore, no duplicate is excused
	}
	w.after(5*second, tagFault, func() { wipe(other) })
}

// resetTokens allows fencing tokens to repeat, which is a documented limit of these operations.
func (w *World) resetTokens() {
	for _, f := range w.ledger.order {
		f.newest = sup.Incarnation{}
	}
}

// followRecovery moves the host into the newest cluster (Q3, Q6).
func (a *agentDriver) followRecovery() {
	h := a.p.h
	if h.cluster != h.w.clusters && !h.w.mutant.is("sibling_taken_for_own") {
		a.changedCluster = true
		a.step(agent.ClusterChanged{})
	}
	h.cluster = h.w.clusters
}

// dialsRebuiltCluster reports whether the agent is left over from before a rebuild. Its handshake then
// only informs the server.
func (a *agentDriver) dialsRebuiltCluster() bool {
	w := a.p.h.w
	foreign := a.p.h.cluster < w.rebuild.cluster
	if foreign && w.hosts[0].up() {
		w.rebuild.contacted = !w.mutant.is("bootstrap_ignores_leases")
		if a.machine.Status().Keeps > 0 && !w.mutant.is("bootstrap_ignores_keeps") {
			w.rebuild.keptAt = w.now
		}
	}
	return foreign
}

// delayBootstrap postpones begin while an agent of the previous cluster may be running children (Q7).
func (l *leadership) delayBootstrap() bool {
	w, r := l.w, &l.w.rebuild
	if !r.contacted {
		return false
	}
	r.electedAt = cmp.Or(r.electedAt, w.now)
	left := max(r.electedAt, r.keptAt) + w.plan.Settings.Lease().Wait() - w.now
	if left > 0 {
		l.p.post(left, tagRaft, sourceRaft, l.begin)
	}
	return left > 0
}
