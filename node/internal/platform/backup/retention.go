package backup

import (
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	defaultKeep                     = 48 * time.Hour
	keepNewest, keepDays, keepWeeks = 7, 7, 4
	// abandonedAfter is the age at which an incomplete run is forgotten. A former leader may be finishing a newer one.
	abandonedAfter = 24 * time.Hour
)

// expired returns the snapshots that retention does not keep. A run stays while any of its archives is kept.
func (c catalog) expired(current map[string]target, cluster string, now time.Time) (snapshots []string) {
	kept := make([]bool, len(c))
	byName := map[string]*retention{}
	for i, r := range c {
		kept[i] = r.foreign || r.archives == nil && (r.cluster != cluster || now.Sub(r.time) < abandonedAfter)
		for _, a := range r.archives {
			if byName[a.Name] == nil {
				byName[a.Name] = &retention{target: current[a.Name], from: now}
			}
			if byName[a.Name].keeps(a) {
				kept[i] = true
			}
		}
	}
	c.keepStates(kept)
	for i, r := range c {
		if !kept[i] {
			snapshots = append(snapshots, r.snapshots...)
		}
	}
	return snapshots
}

// retention decides on the backups of one target, which it must be given newest first.
type retention struct {
	target
	count       int
	days, weeks periods
	keep        time.Duration // of the last backup that records one; legacy backups inherit it
	// from is the time from which ages count: the earliest of the agreed time and the two newest backups. A clock
	// that jumps ahead makes one backup due at once, so only the second newest shows that time has really passed.
	from time.Time
}

// keeps reports whether a backup stays. Only backups of current copies expire, so those of an empty copy never
// push out the last ones with data. Days and weeks count only if they have a backup, so an outage does not either.
func (r *retention) keeps(a archive) bool {
	if r.volume.Copy != a.Copy || r.policy.Method == sup.BackupOff {
		return true
	}
	if !a.isLegacy() {
		r.keep = a.keep
	} else if r.orphaned { // nothing says how long it was to be kept
		return true
	}
	r.count++
	if r.count <= 2 && a.Began.Before(r.from) {
		r.from = a.Began
	}
	year, week := a.Began.ISOWeek()
	daily := r.days.add(a.Began.Year()*400+a.Began.YearDay(), keepDays)
	weekly := r.weeks.add(year*100+week, keepWeeks)
	return daily || weekly || r.count <= keepNewest || r.from.Sub(a.Began) < max(r.keep, r.policy.Keep.Std())
}

type periods []int

// add reports whether a period is new and among the first few.
func (p *periods) add(period, most int) bool {
	if len(*p) >= most || slices.Contains(*p, period) {
		return false
	}
	*p = append(*p, period)
	return true
}

// keepStates also keeps the states before and after each kept backup of a volume. One of the two has the
// manifests and secrets that belong to its data.
func (c catalog) keepStates(kept []bool) {
	newer, needsOlder := -1, false
	for i, r := range c {
		switch {
		case r.archives == nil || r.foreign:
		case r.archives[0].Name == nameOf(fsm.StateBackup):
			kept[i] = kept[i] || needsOlder
			newer, needsOlder = i, false
		case kept[i]:
			needsOlder = true
			if newer >= 0 {
				kept[newer] = true
			}
		}
	}
}
