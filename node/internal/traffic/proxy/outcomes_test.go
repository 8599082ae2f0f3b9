package proxy

import (
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/traffic/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestRouteFailsWhileMostRecentRequestsDo(t *testing.T) {
	type phase struct {
		reports       int
		every         time.Duration
		count, failed uint64
	}
	for name, c := range map[string]struct {
		phases  []phase
		failing bool
	}{
		"a busy route breaks":      {[]phase{{60, time.Second, 100, 0}, {6, time.Second, 100, 100}}, true},
		"a quiet route is broken":  {[]phase{{5, time.Minute, 1, 1}}, true},
		"a few errors":             {[]phase{{4, time.Second, 1, 1}}, false},
		"a minority fails":         {[]phase{{60, time.Second, 100, 20}}, false},
		"it has recovered":         {[]phase{{60, time.Second, 100, 100}, {5, time.Second, 1, 0}}, false},
		"the failures are too old": {[]phase{{60, time.Second, 100, 100}, {1, problemMemory + time.Second, 1, 1}}, false},
	} {
		var w window
		now := time.Unix(0, 0)
		for _, p := range c.phases {
			for range p.reports {
				now = now.Add(p.every)
				w.add(&outcomes{Count: p.count, Failed: p.failed, Cause: "web.1: broken"}, now)
				w.add(&outcomes{Count: 50, Neutral: 50}, now)
			}
		}
		if h := w.health(now); strings.HasSuffix(h.Failure, "web.1: broken") != c.failing || len(w) > 61 {
			t.Errorf("%s: %+v from %d samples", name, h, len(w))
		}
	}
}

func TestLogLineHidesQueriesAndQuotesUserText(t *testing.T) {
	o := &httpproxy.Outcome{Request: httptest.NewRequest("GET", "http://shop.test/a%0Ab?token=1", nil), Client: netip.MustParseAddr("192.0.2.1"),
		Replica: "shop/web.1", Status: 502, Duration: 1250 * time.Microsecond, Cause: "broken", Detail: "\x1b[2J\nstatus=200"}
	want := `1970-01-01T00:00:00.000Z status=502 method=GET scheme=http host=shop.test path=/a%0Ab duration=1.2ms bytes=0 client=192.0.2.1 ` +
		`node=n1 replica=shop/web.1 error=broken detail="\x1b[2J\nstatus=200"` + "\n"
	if got := string(appendLogLine(nil, time.Unix(0, 0), "n1", o, false)); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	if got := string(appendLogLine(nil, time.Unix(0, 0), "n1", o, true)); !strings.Contains(got, ` query="token=1" `) {
		t.Errorf("got %s", got)
	}
}

func TestAccessLogIsBoundedAndNeverWaits(t *testing.T) {
	var r recorder
	for range 10 {
		r.add(&httpproxy.Outcome{Status: 200}, "", "shop", make([]byte, maxPendingLog/8))
	}
	if got := r.take(); got.Unlogged != 2 || got.Routes[""].Count != 10 || len(got.Log["shop"]) != maxPendingLog {
		t.Errorf("%d of %d requests were not logged", got.Unlogged, got.Routes[""].Count)
	}
	m := NewManager("n1", true, hclog.NewNullLogger())
	m.AppendLog = func(sup.Name, []byte) error { return nil } // nothing calls it, as if the disk hung
	for range maxQueuedLogs + 1 {
		m.queueLog(map[sup.Name][]byte{"shop": []byte("line\n")})
	}
	if len(m.logs) != maxQueuedLogs {
		t.Errorf("%d reports are queued", len(m.logs))
	}
}

func TestReachedLimitIsAProblemForAWhile(t *testing.T) {
	front, _ := startPair(t)
	front.Configure(func(c *Config) { c.Files = 4 })
	if p := front.LimitProblem(time.Now()); p != "" {
		t.Fatal(p)
	}
	await.True(t, "the limit is reported", func() bool {
		dial(t, front.ports[0])
		return front.LimitProblem(time.Now()) != ""
	})
	if p := front.LimitProblem(time.Now().Add(2 * problemMemory)); p != "" {
		t.Error(p)
	}
}

func TestRouteFailsIfItRejectsEveryRequest(t *testing.T) {
	var w window
	var r recorder
	now := time.Unix(0, 0)
	for i, status := range append(slices.Repeat([]int{400}, judgedRequests), 200, 400) {
		r.add(&httpproxy.Outcome{Replica: "shop/web", Status: status}, "", "shop", nil)
		w.add(r.take().Routes[""], now)
		if h := w.health(now); (h.Failure != "") != (i+1 == judgedRequests) {
			t.Errorf("after %d requests: %+v", i+1, h)
		}
	}
}
