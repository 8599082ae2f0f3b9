//go:build linux

package cgroup

import "time"

// The kernel kills in a full cgroup only once it can evict nothing. Commands that keep reading their code into the
// last megabyte of cache always give it something to evict, and then stall for minutes. Lowering the cap below their
// other memory for a moment ends that: the kernel swaps if it can, and otherwise picks a victim.

const (
	// leastCache is the room for the cache below which commands can thrash.
	leastCache = 4 << 20
	// thrashingRefaults is how many evicted pages they must read again each second.
	thrashingRefaults = 256
	// thrashingFor is how long both must hold.
	thrashingFor = 3 * time.Second
	// killPoll is how often endThrashing looks for the kernel's first kill.
	killPoll = 5 * time.Millisecond
)

// thrashDetector finds commands that are stuck at their cap. It is pure.
type thrashDetector struct {
	since    time.Time // when their cache became too small; zero while it is not
	refaults int64     // at that time
}

func (d *thrashDetector) isThrashing(m memory, limit int64, now time.Time) bool {
	if m.held < limit-leastCache {
		d.since = time.Time{}
		return false
	}
	elapsed := now.Sub(d.since)
	if elapsed < thrashingFor {
		return false
	}
	thrashes := !d.since.IsZero() && float64(m.refaults-d.refaults) >= thrashingRefaults*elapsed.Seconds()
	d.since, d.refaults = now, m.refaults
	return thrashes
}

// endThrashing lowers the cap for a moment. That write returns only once the commands fit, and makes the kernel kill
// one after another meanwhile. A victim can be slow to exit, so the cap is raised again after the first kill.
func (g *Tree) endThrashing(c *memoryCap, m memory, quit <-chan struct{}) {
	g.log.Debug("the commands thrash at their cap; lowering it briefly", "held", m.held, "cap", c.bytes)
	commands := &Group{dir: g.capped, fd: -1, log: g.log}
	kills := commands.count("memory.events", "oom_kill")
	fits := make(chan error, 1)
	go func() { fits <- g.setCap(m.held - capStep) }() // ends with the victim
	defer func() {
		if g.setCap(c.bytes) != nil {
			c.bytes = 0 // the next update writes it again
		}
	}()
	check := time.NewTicker(killPoll)
	defer check.Stop()
	for {
		select {
		case <-fits: // after an error, the next check tries again
			return
		case <-quit:
			return
		case <-check.C:
			if commands.count("memory.events", "oom_kill") > kills && g.setCap(c.bytes+headroom) == nil {
				check.Stop()
			}
		}
	}
}
