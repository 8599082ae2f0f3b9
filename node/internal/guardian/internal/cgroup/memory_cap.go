//go:build linux

package cgroup

import (
	"math"
	"time"
)

const (
	// lowerAfter is how long other programs must keep their memory before the cap yields to them. A pull or an
	// upgrade of packages is over sooner.
	lowerAfter = time.Minute
	// peakMemory is how long the commands keep their right to the most memory that they have needed, at least.
	peakMemory = 24 * time.Hour
	// headroom is what a lowered cap leaves to the commands beyond that.
	headroom = 16 << 20
	// reserveDivisor leaves three quarters of a small host, or of a limit on the unit, to the commands.
	reserveDivisor = 4
	// capStep is the least change of the cap.
	capStep = 2 << 20
)

// memoryCap decides the memory.max of the commands. It is pure.
//
// The cap rises as soon as the host has more room. It never falls below what the commands have needed, so lowering
// it kills nothing. Their need never raises it, or a leak would take it along.
type memoryCap struct {
	reserve   int64
	bytes     int64 // math.MaxInt64 before the first update
	inherited int64 // the cap before a restart in place, or 0

	room     recentMax // what the commands could have used
	need     recentMax // what they could not have given back
	ooms     int64
	fittedAt time.Time // when their need last left the reserve free
	isShort  bool      // it has not done so for lowerAfter
	shortAt  time.Time // when that was last true
}

func (c *memoryCap) update(m memory, now time.Time) {
	room, isFirst := m.room-min(c.reserve, max(m.room, 0)/reserveDivisor), c.bytes == math.MaxInt64
	if isFirst && c.inherited > room+capStep { // the commands may need it again
		c.need.add(c.inherited-headroom, now, peakMemory)
	}
	if m.ooms != c.ooms && !isFirst {
		c.noteKill(now)
	}
	c.ooms = m.ooms
	wanted := c.room.add(room, now, lowerAfter)
	floor := c.need.add(m.need, now, peakMemory) + headroom
	if wanted < c.bytes {
		wanted = max(wanted, min(c.bytes, floor))
	}
	if isFirst || max(wanted-c.bytes, c.bytes-wanted) >= capStep {
		c.bytes = wanted
	}
	if m.need <= max(room, 0)+capStep || c.fittedAt.IsZero() {
		c.fittedAt = now
	}
	if c.isShort = now.Sub(c.fittedAt) >= lowerAfter; c.isShort {
		c.shortAt = now
	}
}

func (c *memoryCap) noteKill(now time.Time) {
	if now.Sub(c.shortAt) >= peakMemory { // the peak was a leak, and not an app that has long used the reserve
		c.need = recentMax{}
	}
}

// recentMax is the greatest value of the current period and the one before it.
type recentMax struct {
	current, previous int64
	since             time.Time
}

func (r *recentMax) add(value int64, now time.Time, period time.Duration) int64 {
	if now.Sub(r.since) >= period {
		*r = recentMax{previous: r.current, since: now}
	}
	r.current = max(r.current, value)
	return max(r.current, r.previous)
}
