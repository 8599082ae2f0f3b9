package client_test

import (
	"errors"
	"io"
	"log"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func TestFollowWarnsOnceWhileNoNodeHasRoom(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // where slog.Default writes
	var requests atomic.Int32
	c := connect(t, client.Config{}, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 3 {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusTooManyRequests)
			io.WriteString(w, `{"code": "busy", "detail": "this node is already serving 128 streams"}`)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "id: 1\ndata: {\"id\": 1}\n\n")
	})
	heard := errors.New("an event has arrived")
	if err := c.Follow(t.Context(), 0, func(supervisor.Event) error { return heard }); err != heard {
		t.Fatal(err)
	}
	if strings.Count(logged.String(), "already serving") != 1 {
		t.Errorf("the log has:\n%s", &logged)
	}
}
