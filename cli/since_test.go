package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/httpclient"
)

func TestSinceFilter(t *testing.T) {
	from, err := parseSince("1d", time.Date(2026, 1, 3, 0, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	f, got := sinceFilter{from: from}, ""
	for _, chunk := range []string{
		"undated\n2026-01-01T23:59:59.999Z old ", "2026-01-05T00:00:00.000Z still old\n",
		"2026-01-02T00:00:00.000Z new", " line\nundated\n2026-01-02T00:00:01.000Z \n",
	} {
		got += string(f.apply([]byte(chunk)))
	}
	if want := "new line\nundated\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEventCursorSearchesByTime(t *testing.T) {
	const first, last = 500, 100_000 // event n happened at Unix time n
	at := func(n int) string { return time.Unix(int64(n), 0).Format(time.RFC3339) }
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		since, _ := strconv.Atoi(r.FormValue("since"))
		id := max(since+1, first)
		fmt.Fprintf(w, `{"events": [{"id": %d, "time": %q}], "last_id": %d}`, id, at(id), last)
	}))
	defer s.Close()
	cl, err := httpclient.New([]string{s.URL}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for since, want := range map[string]uint64{"7": 7, at(1): 0, at(501): 500, at(77_777): 77_776, "1h": last} {
		if got, err := eventCursor(t.Context(), cl, since); got != want || err != nil {
			t.Errorf("--since %s: got %d, %v; want %d", since, got, err, want)
		}
	}
}
