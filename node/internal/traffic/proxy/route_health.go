package proxy

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// A period lasts for periodLength, or for as much longer as it takes to hold periodRequests.
	periodLength, periodRequests = 15 * time.Second, 5
	// A period is bad if a quarter of its requests have failed, and at least minFailures.
	minFailures = 3
	// minSpan is the least time from the first failure to the last. A burst can straddle two periods.
	minSpan = 10 * time.Second
	// problemMemory is how long a problem lasts if nothing shows that it has ended. Its alert needs three minutes.
	problemMemory = 5 * time.Minute
	// keptSamples is enough for two periods of a quiet route.
	keptSamples = 50
)

// RouteHealth describes the recent requests of a route on one node.
type RouteHealth struct {
	// The requests of the last minute, and the sum of their latencies.
	Requests int     `cbor:"1,keyasint,omitempty"`
	Failed   int     `cbor:"2,keyasint,omitempty"`
	Seconds  float64 `cbor:"3,keyasint,omitempty"`
	// Failure is the verdict on this node's requests alone. Nodes of version 6 exchange it instead of Samples.
	Failure string   `cbor:"4,keyasint,omitempty"`
	Samples []Sample `cbor:"860,keyasint,omitempty" since:"7"`
}

// Sample counts the requests of a route, or the connections to a port, in one report of a proxy.
type Sample struct {
	Age    time.Duration `cbor:"1,keyasint,omitempty"` // the clocks of the nodes may differ
	Count  int           `cbor:"2,keyasint,omitempty"`
	Failed int           `cbor:"3,keyasint,omitempty"`
	// Doubtful requests got status 400, or their clients gave up waiting. Bad clients and long polls cause
	// that too, so they are failures only in a period without any success.
	Doubtful int    `cbor:"4,keyasint,omitempty"`
	Cause    string `cbor:"5,keyasint,omitempty"`
}

// period sums up successive samples.
type period struct {
	samples                 []Sample // newest first
	count, failed, doubtful int
}

// isFull reports whether a period has enough requests to be judged. It needs twice as many if all are doubtful.
func (p period) isFull() bool {
	if p.doubtful == p.count {
		return p.count >= 2*periodRequests
	}
	return p.count >= periodRequests
}

// lastPeriods divides the newest samples into two periods. samples must be ordered by age.
func lastPeriods(samples []Sample) (periods [2]period) {
	var end time.Duration
	for i := range periods {
		p := &periods[i]
		end += periodLength
		for len(samples) > 0 && (samples[0].Age < end || !p.isFull()) {
			s := samples[0]
			samples, end = samples[1:], max(end, s.Age)
			p.samples = append(p.samples, s)
			p.count, p.failed, p.doubtful = p.count+s.Count, p.failed+s.Failed, p.doubtful+s.Doubtful
		}
	}
	return periods
}

// failures returns the number of a period's failures, and the samples that have them.
func (p period) failures() (int, []Sample) {
	if p.failed+p.doubtful == p.count {
		return p.count, p.samples
	}
	return p.failed, slices.DeleteFunc(slices.Clone(p.samples), func(s Sample) bool { return s.Failed == 0 })
}

// Judge is the rule for a failing route or port. It takes the samples of all nodes, and describes their
// failures if these have lasted. unit names what the samples count.
func Judge(samples []Sample, unit string) string {
	samples = slices.SortedFunc(slices.Values(samples), func(a, b Sample) int { return cmp.Compare(a.Age, b.Age) })
	v := cmp.Or(twoBadPeriods(samples), unbrokenFailures(samples))
	if v.failed == 0 {
		return ""
	}
	return fmt.Sprintf("%d of the last %d %s failed, the latest with: %s", v.failed, v.count, unit, v.cause)
}

// verdict is zero unless failures have lasted.
type verdict struct {
	failed, count int
	cause         string
}

// twoBadPeriods returns the failures of the last two periods if both were bad.
func twoBadPeriods(samples []Sample) verdict {
	var failing []Sample
	var failed, count int
	for _, p := range lastPeriods(samples) {
		n, in := p.failures()
		if !p.isFull() || n < minFailures || 4*n < p.count {
			return verdict{}
		}
		failing, failed, count = append(failing, in...), failed+n, count+p.count
	}
	if failing[len(failing)-1].Age-failing[0].Age < minSpan {
		return verdict{}
	}
	return verdict{failed, count, failing[0].Cause}
}

// unbrokenFailures returns the failures since the last success, if they would fill two periods and
// began over a period ago. The visitors of a quiet route may give up before a second period begins.
func unbrokenFailures(samples []Sample) verdict {
	var failed int
	var since time.Duration
	for _, s := range samples {
		if s.Failed < s.Count {
			break
		}
		failed, since = failed+s.Failed, s.Age
	}
	if failed < 2*periodRequests || since < periodLength {
		return verdict{}
	}
	return verdict{failed, failed, samples[0].Cause}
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
	s := Sample{Count: int(o.Count - o.Neutral), Failed: int(o.Failed - o.Abandoned), Doubtful: int(o.Rejected + o.Abandoned), Cause: o.Cause}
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

// samples returns those of the node's last two periods. The periods of the whole cluster reach no further back.
func (w window) samples(now time.Time) (all []Sample) {
	for _, s := range slices.Backward(w) {
		s.Age = now.Sub(s.at)
		if s.Age < problemMemory {
			all = append(all, s.Sample)
		}
	}
	periods := lastPeriods(all)
	return slices.Concat(periods[0].samples, periods[1].samples)
}

func (w window) health(now time.Time) RouteHealth {
	h := RouteHealth{Samples: w.samples(now)}
	h.Failure = Judge(h.Samples, "requests")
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
