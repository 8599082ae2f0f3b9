package proxy

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// A route is judged by its requests of the last judgedTime, or by the last judgedRequests if those are more.
	judgedTime, judgedRequests = 10 * time.Second, 20
	// minFailures is how many failures make a problem, and how many successes in a row end it.
	minFailures = 5
	// problemMemory is how long a problem lasts if nothing shows that it has ended. Its alert needs three minutes.
	problemMemory = 5 * time.Minute
)

// RouteHealth describes the recent requests of a route on one node.
type RouteHealth struct {
	// The requests of the last minute, and the sum of their latencies.
	Requests int     `cbor:"1,keyasint,omitempty"`
	Failed   int     `cbor:"2,keyasint,omitempty"`
	Seconds  float64 `cbor:"3,keyasint,omitempty"`
	// Failure is set if at least half of the latest requests have failed, or all were rejected.
	Failure string `cbor:"4,keyasint,omitempty"`
}

// window holds the reports about a route, oldest first.
type window []sample

type sample struct {
	at            time.Time
	count, failed int
	rejected      int
	seconds       float64
	cause         string
}

func (w *window) add(o *outcomes, now time.Time) {
	if o.Count == o.Neutral {
		return
	}
	*w = append(*w, sample{now, int(o.Count - o.Neutral), int(o.Failed), int(o.Rejected), o.Seconds, o.Cause})
	for len(*w) > judgedRequests && now.Sub((*w)[0].at) > time.Minute {
		*w = (*w)[1:]
	}
}

func (w window) health(now time.Time) (h RouteHealth) {
	var judged sample
	for _, s := range slices.Backward(w) {
		age := now.Sub(s.at)
		if age <= time.Minute {
			h.Requests, h.Failed, h.Seconds = h.Requests+s.count, h.Failed+s.failed, h.Seconds+s.seconds
		}
		recovered := judged.failed == 0 && judged.count-judged.rejected >= minFailures
		if !recovered && age <= problemMemory && (age <= judgedTime || judged.count < judgedRequests) {
			judged.count, judged.failed, judged.cause = judged.count+s.count, judged.failed+s.failed, cmp.Or(judged.cause, s.cause)
			judged.rejected += s.rejected
		}
	}
	if judged.failed >= minFailures && 2*judged.failed >= judged.count {
		h.Failure = fmt.Sprintf("%d of the last %d requests failed, the latest with: %s", judged.failed, judged.count, judged.cause)
	} else if judged.rejected >= judgedRequests && judged.rejected == judged.count {
		h.Failure = fmt.Sprintf("all of the last %d requests got status 400; check that the application allows this host", judged.count)
	}
	return h
}

// RouteHealth returns the health of the routes that have had requests lately, by name.
func (m *Manager) RouteHealth(now time.Time) map[string]RouteHealth {
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	all := map[string]RouteHealth{}
	for l, t := range m.metrics.totals {
		if h := t.recent.health(now); h != (RouteHealth{}) {
			all[l.Name] = h
		}
	}
	return all
}
