package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
)

// latencyBounds are the upper bounds of the histogram's buckets.
var latencyBounds = [...]time.Duration{5e6, 10e6, 25e6, 50e6, 100e6, 250e6, 500e6, 1e9, 2.5e9, 5e9, 10e9, 30e9}

// outcomes sums up requests of one route.
type outcomes struct {
	Count, Failed uint64
	Neutral       uint64 // those that tell nothing about the replicas, such as redirects to HTTPS
	Rejected      uint64 // those that a replica has answered with 400
	Abandoned     uint64 // the failed ones whose clients gave up waiting
	Statuses      map[int]uint64
	Buckets       [len(latencyBounds) + 1]uint64
	Seconds       float64 // the sum of the latencies
	Cause         string  // of the last failure
}

func (o *outcomes) add(more *outcomes) {
	o.Count, o.Seconds = o.Count+more.Count, o.Seconds+more.Seconds
	if o.Statuses == nil {
		o.Statuses = map[int]uint64{}
	}
	for status, n := range more.Statuses {
		o.Statuses[status] += n
	}
	for i, n := range more.Buckets {
		o.Buckets[i] += n
	}
}

// requests holds the requests that have ended since the last report.
type requests struct {
	Routes   map[string]*outcomes // by name, which is empty for those without a route
	Log      map[sup.Name][]byte  // by top-level supervisor, likewise
	Unlogged uint64
}

// recorder collects requests in the proxy.
type recorder struct {
	mu      sync.Mutex
	pending requests
	logged  int // bytes
}

// Record implements httpproxy.Cluster.
func (r *router) Record(o *httpproxy.Outcome) {
	t := r.table.Load()
	route, cause, owner := t.routes[o.Route], "", ""
	if o.Failed {
		cause = strings.TrimPrefix(o.Replica+": "+cmp.Or(o.Cause, fmt.Sprint("the replica answered with status ", o.Status)), ": ")
	}
	if route.pool != nil {
		owner, _, _ = strings.Cut(string(route.Owner.Supervisor), "/")
		if o.Failed && o.Cause != "" {
			route.pool.account.fail(errors.New(cause))
		}
	}
	var line []byte
	if !t.Routes.NoLog {
		line = appendLogLine(make([]byte, 0, 512), time.Now(), t.Node, o, t.Routes.LogQueries)
	}
	r.recorder.add(o, cause, sup.Name(owner), line)
}

func (r *recorder) add(o *httpproxy.Outcome, cause string, owner sup.Name, line []byte) {
	bucket, _ := slices.BinarySearch(latencyBounds[:], o.Latency)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending.Routes == nil {
		r.pending.Routes, r.pending.Log = map[string]*outcomes{}, map[sup.Name][]byte{}
	}
	sum := r.pending.Routes[o.Route]
	if sum == nil {
		sum = &outcomes{Statuses: map[int]uint64{}}
		r.pending.Routes[o.Route] = sum
	}
	sum.Count++
	sum.Statuses[o.Status]++
	sum.Buckets[bucket]++
	sum.Seconds += o.Latency.Seconds()
	if o.Failed {
		sum.Failed, sum.Cause = sum.Failed+1, cause
		if o.Status == httpproxy.StatusClientLeft {
			sum.Abandoned++
		}
	} else if o.Replica == "" || o.Status == httpproxy.StatusClientLeft {
		sum.Neutral++
	} else if o.Status == http.StatusBadRequest && o.Cause == "" {
		sum.Rejected++
	}
	if r.logged+len(line) > maxPendingLog {
		r.pending.Unlogged++
	} else if len(line) > 0 {
		r.logged += len(line)
		lines := r.pending.Log[owner]
		if cap(lines)-len(lines) < len(line) {
			lines = slices.Grow(lines, len(lines)) // append grows a large slice by a quarter, which copies it five times
		}
		r.pending.Log[owner] = append(lines, line...)
	}
}

func (r *recorder) take() (taken requests) {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken, r.pending, r.logged = r.pending, requests{}, 0
	return taken
}
