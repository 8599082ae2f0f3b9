package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
)

func TestSinceFilter(t *testing.T) {
	from, err := session.ParseSince("1d", time.Date(2026, 1, 3, 0, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	var records strings.Builder
	for _, chunk := range []string{
		"undated\n2026-01-01T23:59:59.999Z old ", "2026-01-05T00:00:00.000Z still old\n",
		"2026-01-02T00:00:00.000Z new", " line\nundated\n2026-01-02T00:00:01.000Z \n",
	} {
		fmt.Fprintf(&records, "{\"data\": %q}\n", base64.StdEncoding.EncodeToString([]byte(chunk)))
	}
	var asked atomic.Value
	s := httptest.NewServer(logHandler(func(w http.ResponseWriter, r *http.Request) {
		if since := r.URL.Query().Get("since"); since != "" { // release 0.13 refuses it
			asked.Store(since)
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnprocessableEntity)
			io.WriteString(w, `{"code": "invalid_spec", "errors": [{"location": "query.since", "kind": "unknown_parameter"}]}`)
			return
		}
		io.WriteString(w, records.String())
	}))
	defer s.Close()
	_, got, _ := run(t, "logs pool/a --since "+from.Format(time.RFC3339)+" --addr "+s.URL, "")
	if want := "new line\nundated\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := asked.Load(), from.Format(time.RFC3339); got != want {
		t.Errorf("the node was asked for the lines since %v, want %s", got, want)
	}
}

func TestEventCursorSearchesByTime(t *testing.T) {
	const first, last = 500, 100_000 // event n happened at Unix time n
	at := func(n int) string { return time.Unix(int64(n), 0).Format(time.RFC3339) }
	var cursor atomic.Value // of the request that follows the search
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		since, _ := strconv.Atoi(r.FormValue("since"))
		if r.FormValue("limit") == "" {
			cursor.Store(since)
		}
		id := max(since+1, first)
		fmt.Fprintf(w, `{"events": [{"id": %d, "time": %q}], "next": %d, "last_id": %[3]d}`, id, at(id), last)
	}))
	defer s.Close()
	for since, want := range map[string]int{"7": 7, at(1): 0, at(501): 500, at(77_777): 77_776, "1h": last} {
		if status, _, errs := run(t, "events --since "+since+" --addr "+s.URL, ""); status != 0 || cursor.Load() != want {
			t.Errorf("--since %s: got %v, want %d; %s", since, cursor.Load(), want, errs)
		}
	}
}
