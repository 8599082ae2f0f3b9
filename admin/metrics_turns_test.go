package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestScrapesTakeTurns(t *testing.T) {
	began, finish := make(chan struct{}, 2), make(chan struct{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow"}, func() float64 {
		began <- struct{}{}
		<-finish
		return 1
	}))
	handler := newMetrics(nil).handler(registry)
	scrape := func(ctx context.Context) int {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
		return w.Code
	}
	first, second := make(chan int), make(chan int)
	go func() { first <- scrape(t.Context()) }()
	<-began
	abandoned, cancel := context.WithCancel(t.Context())
	cancel()
	go func() { second <- scrape(abandoned) }()
	select {
	case <-began:
		t.Error("a second scrape is computed beside the first")
		defer func() { <-second }()
	case <-second:
	}
	close(finish)
	if status := <-first; status != http.StatusOK {
		t.Errorf("the first scrape got the status %d, want 200", status)
	}
}
