package httpproxy

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// emptyCluster has a route whose replica never arrives.
type emptyCluster struct{ *rig }

func (emptyCluster) Try(_ context.Context, deadline time.Time, _, _ string, _ func(Replica) error) error {
	time.Sleep(time.Until(deadline) + time.Millisecond) // a real clock never stops exactly at the deadline
	return context.DeadlineExceeded
}

func TestRequestWaitsLongerForAReplacement(t *testing.T) {
	for isReplaced, want := range map[bool]time.Duration{false: 10 * time.Second, true: 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			table := Table{Routes: map[string]Route{"web": {Draining: isReplaced}}}
			b := balancer{New(emptyCluster{&rig{table: table}}), &exchange{Outcome: Outcome{Route: "web"}, began: time.Now()}}
			_, err := b.RoundTrip(httptest.NewRequest(http.MethodGet, "/", nil))
			if waited := time.Since(b.x.began).Round(time.Second); err == nil || waited != want {
				t.Errorf("with Draining = %t, RoundTrip returned %v after %s, want an error after %s", isReplaced, err, waited, want)
			}
		})
	}
}
