package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	// A crash loop begins with loopCrashes within loopWindow, or with as many consecutive short runs.
	loopCrashes, loopWindow = 3, 10 * time.Minute
	// loopRuns is the number of recent runs on which the verdict about a loop is based.
	loopRuns = 10
	// loopEvents bounds the search for those runs.
	loopEvents = 2000
	// minUsefulRun is the length below which a run is short even if the child restarts immediately.
	minUsefulRun = 10 * time.Second
	// minRecovery is the shortest run that ends a loop.
	minRecovery = 30 * time.Second
	// minWork is how long a permanent child must run for a normal exit not to be a crash. Many workers exit
	// after a number of jobs, whereas a program that exits at once is misconfigured.
	minWork = 2 * time.Second
)

// crashedRun is a run that ended in a crash.
type crashedRun struct {
	end    time.Time
	length time.Duration // 0 if the child never became ready
	wait   time.Duration // the downtime between the previous crash and this run
}

// isShort reports whether the child was of little use between this crash and the previous one.
func (r crashedRun) isShort() bool { return r.length < max(minUsefulRun, r.wait) }

// crashStreak holds a child's crashes since it last ran well.
type crashStreak struct {
	runs    []crashedRun // oldest first, at most loopRuns
	cause   string       // of the last crash
	looping bool
	started time.Time // of the current run, if there is one
}

// recordExit updates the streak with a child_stopped event.
func (streak *crashStreak) recordExit(e sup.Event, restart sup.Restart) {
	run := crashedRun{end: e.Time}
	if !streak.started.IsZero() {
		run.length = e.Time.Sub(streak.started)
	}
	reason := sup.ExitReason(e.Reason)
	premature := reason == sup.ExitNormal && restart == sup.Permanent && !streak.started.IsZero() && run.length < minWork
	orderly := reason == sup.ExitShutdown || reason == sup.ExitNormal && !premature
	if orderly || run.length >= streak.recoveryTime() {
		*streak = crashStreak{}
	}
	streak.started = time.Time{}
	if reason != sup.ExitError && !premature {
		return
	}
	if len(streak.runs) > 0 {
		run.wait = e.Time.Sub(streak.runs[len(streak.runs)-1].end) - run.length
	}
	streak.runs = lastRuns(append(streak.runs, run), loopRuns)
	streak.cause = cmp.Or(e.Cause, e.Exit, e.Reason)
	recent := lastRuns(streak.runs, loopCrashes)
	frequent := len(recent) == loopCrashes && e.Time.Sub(recent[0].end) <= loopWindow
	streak.looping = streak.looping || frequent || streak.isOutage()
}

func lastRuns(runs []crashedRun, n int) []crashedRun { return runs[max(0, len(runs)-n):] }

// recoveryTime returns the length of a run that ends the streak.
func (streak *crashStreak) recoveryTime() time.Duration {
	if !streak.looping {
		return loopWindow
	}
	needed := minRecovery
	for _, run := range lastRuns(streak.runs[1:], loopCrashes) { // the first run may have preceded the fault
		needed = max(needed, 2*run.length)
	}
	return min(needed, loopWindow)
}

// isOutage reports whether the child is down most of the time. That is so if the streak has loopCrashes
// consecutive short runs anywhere, so a single longer run does not change the verdict.
func (streak *crashStreak) isOutage() bool {
	short := 0
	for _, run := range streak.runs {
		short++
		if !run.isShort() {
			short = 0
		}
		if short == loopCrashes {
			return true
		}
	}
	return false
}

// crashHistory finds the crash streaks in the events, because a child's record has only its last exit. The
// events are decoded at the first call of streak.
type crashHistory struct {
	state   *State
	depth   uint64 // the number of events to read
	streaks map[sup.Key]*crashStreak
}

// streak returns the crashes of a child, or nil if it has no recent events.
func (h *crashHistory) streak(c *Child) *crashStreak {
	if h.streaks == nil {
		h.load()
	}
	return h.streaks[c.Key]
}

func (h *crashHistory) load() {
	h.streaks = map[sup.Key]*crashStreak{}
	newest := h.state.history.newest
	for e := range h.state.history.from(newest - min(newest, h.depth)) {
		c := h.state.Child(sup.Key{Supervisor: e.Supervisor, Child: e.Child})
		if c == nil || c.Schedule != nil {
			continue
		}
		if h.streaks[c.Key] == nil || e.Type == sup.EventChildStarted { // earlier events belong to a previous child
			h.streaks[c.Key] = new(crashStreak)
		}
		switch e.Type {
		case sup.EventChildStarted, sup.EventChildRestarted:
			h.streaks[c.Key].started = e.Time
		case sup.EventChildStopped:
			h.streaks[c.Key].recordExit(e, c.Spec.Restart)
		}
	}
}

// loop returns the crash loop that a child is in, or nil.
func (h *crashHistory) loop(c *Child, now time.Time) *crashStreak {
	if c.LastExit == nil || c.LastExit.BeforeChange || c.isDown() || c.Status(h.state.clock) == sup.StatusPending {
		return nil
	}
	if c.hasUndecodableArgs() || c.InitRetry != nil { // its attempts to start are not crashes, and its service reports them
		return nil
	}
	var uptime time.Duration
	if c.Phase == Running {
		uptime = now.Sub(time.Unix(0, c.StartedAt))
	}
	if uptime >= loopWindow { // no need to read the events
		return nil
	}
	if streak := h.streak(c); streak != nil && streak.looping && uptime < streak.recoveryTime() {
		return streak
	}
	return nil
}

// finishedWork reports whether the last exit of a permanent child was normal, after a run of at least minWork.
func (h *crashHistory) finishedWork(c *Child) bool {
	e := c.LastExit
	switch {
	case e == nil || e.Reason != sup.ExitNormal || c.Spec.Restart != sup.Permanent:
		return false
	case c.Phase == Unplaced || c.Phase == Placed: // StartedAt still belongs to that run
		return e.At-c.StartedAt >= int64(minWork)
	}
	streak := h.streak(c)
	return streak == nil || len(streak.runs) == 0
}

// CrashLoops returns the children that keep crashing at a wall time, whether or not they are running just then.
func (s *State) CrashLoops(now time.Time) (loops []Outage) {
	history := &crashHistory{state: s, depth: loopEvents}
	history.load()
	for key := range history.streaks { // any order: the result is sorted
		if streak := history.loop(s.Child(key), now); streak != nil {
			span := max(time.Second, streak.runs[len(streak.runs)-1].end.Sub(streak.runs[0].end).Round(time.Second))
			loops = append(loops, Outage{
				key, fmt.Sprintf("it crashed %d times within %s, last with: %s", len(streak.runs), span, streak.cause),
			})
		}
	}
	slices.SortFunc(loops, func(a, b Outage) int { return cmp.Compare(a.Service.String(), b.Service.String()) })
	return loops
}
