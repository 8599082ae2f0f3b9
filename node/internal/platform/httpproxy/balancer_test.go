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

func (emptyCluster) Try(ctx context.Context, _, _ string, _ func(Replica) error) error {
	<-ctx.Done()
	time.Sleep(time.Millisecond) // a real clock never stops exactly at the deadline
	return ctx.Err()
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
