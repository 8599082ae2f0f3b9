package sim

import sup "github.com/supnode/supnode/supervisor"

// nodeCrasher is a child that crashes its node by panicking in a goroutine (S46).
type nodeCrasher struct {
	key  sup.Key
	ends int // node crashes caused
}

// allUp is when all hosts have booted and joined.
const allUp = second

// maxNodeCrashes limits those crashes, so that the last backoff ends within the convergence period.
const maxNodeCrashes = 4

// mayPanic makes every run of a history's first Go child crash its node.
func (w *World) mayPanic(l *life) {
	d := &w.deadly
	if !w.plan.Deadly || l.kind != inProcess || d.key != (sup.Key{}) && d.key != l.key {
		return
	}
	d.key = l.key
	w.at(max(w.now+w.between(10*millisecond, 200*millisecond), allUp), tagRunner, func() {
		if l.dead || l.suspended || w.calm || d.ends >= maxNodeCrashes {
			return
		}
		d.ends++
		w.stats.Panics++
		w.tracef("%s panics", l.key)
		l.h.crash = &sup.Crash{Why: "panic: no", Child: l.key, Incarnation: l.inc}
		l.h.kill(w.between(1500*millisecond, 3*second))
		w.checkQuorum()
	})
}

// checkQuorum checks that children alone never take down a majority of the servers.
func (w *World) checkQuorum() {
	up, all := 0, 0
	for _, h := range w.hosts {
		if h.disk.runs {
			all++
			if h.proc != nil {
				up++
			}
		}
	}
	if all >= 3 && up <= all/2 {
		w.fail("S46", "%s has caused %d node crashes, and %d of %d servers are up", w.deadly.key, w.deadly.ends, up, all)
	}
}
