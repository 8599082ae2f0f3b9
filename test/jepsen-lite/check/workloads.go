package check

import (
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// workload returns the round of a scenario and the processes of one supervisor that started before
// it converged.
func workload(h *history.History, supervisor string) (r history.Round, lives []history.Life) {
	if len(h.Rounds) == 0 {
		return r, nil
	}
	r = h.Rounds[0]
	return r, slices.DeleteFunc(slices.Clone(h.Lives), func(l history.Life) bool {
		return l.Supervisor != supervisor || l.Start == 0 || l.Start > r.Converged
	})
}

// Keep checks that a quorum loss neither stops nor restarts keep children, while it still fences
// the others.
func Keep(h *history.History) *Verdict {
	v := &Verdict{Invariant: "keep", About: "keep children survive quorum loss; others are fenced", Optional: true}
	r, keepers := workload(h, history.Keepers)
	if len(keepers) == 0 {
		return v
	}
	for _, l := range h.Lives {
		v.Checked++
		v.setSubject(l.Last(), l.Key)
		switch {
		case l.Supervisor != history.Keepers:
			if l.Start < r.Inject && l.Last() > r.Inject.Add(h.Timing.Stopped()) {
				v.violated("%s outlived its lease", l)
			}
		case l.Start > r.Converged: // moved while the cluster shut down
		case l.Start > r.Inject:
			v.violated("%s was started again", l)
		case l.Last() < r.Heal:
			v.violated("%s stopped during the outage", l)
		}
	}
	return v
}

// Schedule checks that each scheduled time runs at most once, in order and not early, and that
// times are missed only during a failover.
func Schedule(h *history.History) *Verdict {
	v := &Verdict{Invariant: "cron", About: "a scheduled time never runs twice or early", Optional: true}
	r, runs := workload(h, history.Cron)
	clock := eventChecker{h: h}
	for i, l := range runs { // in the order of their incarnations
		v.Checked++
		v.setSubject(l.Start, l.Key)
		if due, ok := clock.mono(l.Scheduled); ok && l.Start.Add(clockTolerance) < due {
			v.violated("%s started %v early", l, brief(due.Sub(l.Start)))
		}
		if i == 0 {
			continue
		}
		previous, allowed := runs[i-1], time.Second
		if l.Start > r.Inject && previous.Start < r.Heal.Add(h.Timing.Takeover()) {
			allowed += h.Timing.Takeover()
		}
		if gap := l.Scheduled.Sub(previous.Scheduled); gap <= 0 {
			v.violated("%s ran the time %s again or out of order", l, l.Scheduled.Format(time.TimeOnly))
		} else if gap > allowed {
			late(v, h, r, "%s was the first run for %v", l, gap)
		}
	}
	return v
}

// Budget checks that a rollout stops a replica only while all others run, and replaces each once.
func Budget(h *history.History) *Verdict {
	v := &Verdict{Invariant: "budget", About: "rollouts respect the disruption budget", Optional: true}
	r, lives := workload(h, history.Web)
	// A replica that was killed, as by an expired lease, is missing through no fault of the rollout.
	report := v.violated
	if slices.ContainsFunc(lives, func(l history.Life) bool { return l.Stop == "" && l.Last() < r.Converged }) {
		report = func(format string, args ...any) { late(v, h, r, format, args...) }
	}
	for _, l := range lives {
		if l.Stop == "" || l.Last() > r.Converged {
			continue
		}
		v.Checked++
		running := 0
		for _, other := range lives {
			if other.Key != l.Key && other.Start <= l.Last() && other.Last() > l.Last() {
				running++
			}
		}
		if v.setSubject(l.Last(), l.Key); running < history.WebReplicas-1 {
			report("%s was stopped while only %d of the other %d replicas were running", l, running, history.WebReplicas-1)
		}
	}
	replicas := byChild(lives)
	for _, key := range sortedKeys(replicas) {
		if v.setSubject(r.Converged, key); len(replicas[key]) != 2 {
			report("%s was replaced %d times instead of once", key, len(replicas[key])-1)
		}
	}
	return v
}
