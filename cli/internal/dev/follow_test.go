package dev

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/supnode/supnode/internal/api/httpclient"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestFollowSkipsDroppedEvents(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("since") != "8" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w, `{"status": 410, "code": "events_compacted", "bound": 9}`)
			return
		}
		fmt.Fprint(w, `{"events": [{"id": 9}], "next": 9, "last_id": 9}`)
	}))
	defer node.Close()
	cl, err := httpclient.New([]string{node.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	events := make(chan sup.Event)
	go func() {
		defer close(events)
		follow(ctx, []*httpclient.Client{cl}, 2, events)
	}()
	if e := <-events; e.ID != 9 {
		t.Errorf("got event %d, want the oldest retained one", e.ID)
	}
	cancel()
	for range events {
	}
}
