package proxy

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// A route is failing after minFailures that have lasted for minDuration; see Judge.
	minFailures, minDuration = 10, 15 * time.Second
	// minSuccesses are needed to show that a quiet route works.
	minSuccesses = 5
	// problemMemory is the time without a failure after which the earlier failures no longer count.
	problemMemory = 5 * time.Minute
	// judgedAge bounds how far Judge looks back, and silenceMemory how far JudgeSilence does.
	judgedAge, silenceMemory = minFailures * problemMemory, 24 * time.Hour
	// keptSamples holds minFailures if a quarter of the requests fail and each sample has one request.
	keptSamples = 4 * minFailures
)

// RouteHealth describes the recent requests of a route on one node.
type RouteHealth struct {
	// The requests of the last minute, and the sum of their latencies.
	Requests int     `cbor:"1,keyasint,omitempty"`
	Failed   int     `cbor:"2,keyasint,omitempty"`
	Seconds  float64 `cbor:"3,keyasint,omitempty"`
	// Failure is the verdict on a sum of all nodes. Nodes of formats 10 and 11 also send their own, which is ignored.
	Failure string   `cbor:"4,keyasint,omitempty"`
	Samples []Sample `cbor:"860,keyasint,omitempty" since:"7"`
}

// Sample counts the requests of a route, or the connections to a port, in one report of a proxy.
type Sample struct {
	Age    time.Duration `cbor:"1,keyasint,omitempty"` // the clocks of the nodes may differ
	Count  int           `cbor:"2,keyasint,omitempty"`
	Failed int           `cbor:"3,keyasint,omitempty"`
	// Doubtful requests got status 400, or their clients gave up waiting. Bad clients and long polls cause
	// that too, so they are failures only if no request has succeeded since.
	Doubtful int    `cbor:"4,keyasint,omitempty"`
	Cause    string `cbor:"5,keyasint,omitempty"`
	// Outdated is set once the route has got a new replica, which may have repaired it.
	Outdated bool `cbor:"1120,keyasint,omitempty" since:"9"`
}

func newestFirst(samples []Sample) []Sample {
	return slices.SortedFunc(slices.Values(samples), func(a, b Sample) int { return cmp.Compare(a.Age, b.Age) })
}

// tally sums up samples, from the newest back to some age.
type tally struct {
	count, failed, doubtful int
	newest, oldest          *Sample
	// The same among the samples of which a quarter failed. A stray error does not prolong a brief outage.
	newestBad, oldestBad *Sample
}

func isQuarter(part, whole int) bool { return 4*part >= whole }

func (t *tally) add(s *Sample) {
	t.count, t.failed, t.doubtful = t.count+s.Count, t.failed+s.Failed, t.doubtful+s.Doubtful
	t.newest, t.oldest = cmp.Or(t.newest, s), s
	if isQuarter(s.Failed, s.Count) {
		t.newestBad, t.oldestBad = cmp.Or(t.newestBad, s), s
	}
}

// failures describes the failed requests of a tally.
type failures struct {
	count  int
	weight int // a doubtful request weighs half as much as a failed one
	lasted time.Duration
	cause  string
}

func (t *tally) failures() failures {
	switch {
	case t.count == 0:
	case t.failed == t.count: // they last until now, even if the visitors have given up
		return failures{t.count, t.failed, t.oldest.Age, t.newest.Cause}
	case t.failed+t.doubtful == t.count:
		return failures{t.count, t.failed + t.doubtful/2, t.oldest.Age - t.newest.Age, t.newest.Cause}
	case t.newestBad != nil:
		return failures{t.failed, t.failed, t.oldestBad.Age - t.newestBad.Age, t.newestBad.Cause}
	}
	return failures{count: t.failed}
}

func (t *tally) isFailing() bool {
	f := t.failures()
	return isQuarter(f.count, t.count) && f.weight >= minFailures && f.lasted >= minDuration
}

func (t *tally) isWorking() bool {
	f := t.failures()
	return !isQuarter(f.count, t.count) && t.count-f.count >= minSuccesses
}

// Judge is the rule for a failing route or port. It sums up the samples of all nodes for the last minDuration, and
// then looks further back until the sum shows either that the route works or that it is failing. A quiet route is
// thus judged like a busy one, over a longer time. The result describes the failures, or is empty. unit names what
// the samples count.
func Judge(samples []Sample, unit string) string {
	samples = newestFirst(samples)
	var t tally
	horizon := problemMemory
	for i, s := range samples {
		if s.Age >= horizon || s.Age >= minDuration && t.isWorking() {
			break
		}
		t.add(&samples[i])
		if t.isFailing() {
			f := t.failures()
			return fmt.Sprintf("%d of the last %d %s failed, the latest with: %s", f.count, t.count, unit, f.cause)
		}
		if s.Failed+s.Doubtful > 0 {
			horizon = min(s.Age+problemMemory, judgedAge)
		}
	}
	return ""
}

// JudgeSilence is the rule for a route that Judge does not call failing, but only because it lacks recent requests.
// The result describes the failures since the last success, or is empty.
func JudgeSilence(samples []Sample) string {
	var count, failed int
	var oldest time.Duration
	var cause string
	for _, s := range newestFirst(samples) {
		if s.Outdated || s.Count > s.Failed+s.Doubtful {
			break
		}
		count, failed, cause = count+s.Count, failed+s.Failed, cmp.Or(cause, s.Cause)
		if s.Failed > 0 {
			oldest = s.Age
		}
	}
	if failed < minFailures || oldest < problemMemory {
		return ""
	}
	return fmt.Sprintf("its last %d requests failed, the latest with: %s; there have been no requests since", count, cause)
}

// window holds the reports about a route or a port, oldest first.
type window []timedSample

type timedSample struct {
	Sample
	at      time.Time
	seconds float64
	failed  int // as RouteHealth counts them, with the abandoned requests
}

func (w *window) addRequests(o *outcomes, now time.Time) {
	s := Sample{
		Count: int(o.Count - o.Neutral), Failed: int(o.Failed - o.Abandoned),
		Doubtful: int(o.Rejected + o.Abandoned), Cause: o.Cause,
	}
	if s.Cause == "" && o.Rejected > 0 {
		s.Cause = "status 400, which may mean that the application does not allow this host"
	}
	w.add(timedSample{s, now, o.Seconds, int(o.Failed)})
}

func (w *window) add(s timedSample) {
	if s.Count > 0 {
		*w = append(*w, s)
	}
	for len(*w) > keptSamples && s.at.Sub((*w)[0].at) > time.Minute {
		*w = (*w)[1:]
	}
}

// samples returns the newest samples, up to those that cover enough requests and enough time for Judge.
func (w window) samples(now time.Time) (all []Sample) {
	count := 0
	for _, s := range slices.Backward(w) {
		s.Age = now.Sub(s.at)
		enough := count >= keptSamples && s.Age-all[0].Age > 2*minDuration
		if enough || s.Age >= silenceMemory {
			break
		}
		all, count = append(all, s.Sample), count+s.Count
	}
	return all
}

func (w window) health(now time.Time) RouteHealth {
	h := RouteHealth{Samples: w.samples(now)}
	for _, s := range w {
		if now.Sub(s.at) <= time.Minute {
			h.Requests, h.Failed, h.Seconds = h.Requests+s.Count, h.Failed+s.failed, h.Seconds+s.seconds
		}
	}
	return h
}

// RouteHealth returns the health of the routes that have had requests lately, by name.
func (m *Manager) RouteHealth(now time.Time) map[string]RouteHealth {
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	all := map[string]RouteHealth{}
	for l, t := range m.metrics.totals {
		if h := t.recent.health(now); l.Kind == kindRoute && len(h.Samples) > 0 {
			all[l.Name] = h
		}
	}
	return all
}

// PortSamples returns the recent connections to a published port.
func (m *Manager) PortSamples(listen string, now time.Time) []Sample {
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	if t := m.metrics.totals[Listener{Kind: KindPort, Name: listen}]; t != nil {
		return t.recent.samples(now)
	}
	return nil
}
