package proxy

import (
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestRouteIsJudgedByTheSumOfAllNodes(t *testing.T) {
	const ok, broken, rejected, abandoned, second = 200, 500, 400, httpproxy.StatusClientLeft, time.Second
	type statuses map[int]int
	// In a phase, the nodes take turns to report requests.
	type phase struct {
		reports int
		every   time.Duration
		each    statuses
	}
	for name, c := range map[string]struct {
		phases []phase
		want   string // never, ended or failing
	}{
		"a busy route breaks":       {[]phase{{60, second, statuses{ok: 20}}, {20, second, statuses{broken: 20}}}, "failing"},
		"a brief outage":            {[]phase{{60, second, statuses{ok: 20}}, {8, second, statuses{broken: 20}}, {60, second, statuses{ok: 20}}}, "never"},
		"twelve of twelve":          {[]phase{{12, 3 * second, statuses{broken: 1}}}, "failing"},
		"twelve, one a second":      {[]phase{{12, second, statuses{broken: 1}}, {10, second, nil}}, "failing"},
		"twelve, three a minute":    {[]phase{{12, 20 * second, statuses{broken: 1}}}, "failing"},
		"twelve after successes":    {[]phase{{60, second, statuses{ok: 20}}, {12, 3 * second, statuses{broken: 1}}}, "failing"},
		"six pages with an icon":    {[]phase{{6, 5 * second, statuses{broken: 2}}}, "failing"},
		"twelve at once":            {[]phase{{3, 0, statuses{broken: 4}}, {60, second, nil}}, "failing"},
		"twelve, one a minute":      {[]phase{{12, time.Minute, statuses{broken: 1}}}, "failing"},
		"nine, one a minute":        {[]phase{{9, time.Minute, statuses{broken: 1}}}, "never"},
		"a quiet route breaks":      {[]phase{{60, time.Minute, statuses{ok: 1}}, {10, time.Minute, statuses{broken: 1}}}, "failing"},
		"a quiet route recovers":    {[]phase{{12, time.Minute, statuses{broken: 1}}, {5, 10 * second, statuses{ok: 1}}}, "ended"},
		"a third of a quiet route":  {slices.Repeat([]phase{{1, time.Minute, statuses{broken: 1}}, {2, time.Minute, statuses{ok: 1}}}, 12), "failing"},
		"a fifth of a quiet route":  {slices.Repeat([]phase{{1, 30 * second, statuses{broken: 1}}, {4, 30 * second, statuses{ok: 1}}}, 20), "never"},
		"rare errors":               {[]phase{{20, problemMemory, statuses{broken: 1}}}, "never"},
		"the visitors give up":      {[]phase{{60, second, statuses{ok: 20}}, {12, second, statuses{broken: 1}}, {60, second, nil}}, "failing"},
		"a blip among stray errors": {[]phase{{60, second, statuses{ok: 19, broken: 1}}, {8, second, statuses{broken: 20}}, {60, second, statuses{ok: 19, broken: 1}}}, "never"},
		"five errors at once":       {[]phase{{5, second, statuses{ok: 1}}, {1, second, statuses{broken: 5}}, {3, 15 * second, statuses{ok: 1}}}, "never"},
		"many polls end at once":    {[]phase{{1, second, statuses{abandoned: 50}}, {60, second, nil}}, "never"},
		"three batches of four":     {[]phase{{3, 10 * second, statuses{broken: 4}}, {60, second, nil}}, "failing"},
		"four batches of four":      {[]phase{{4, 10 * second, statuses{broken: 4}}}, "failing"},
		"a quiet route is broken":   {[]phase{{10, 30 * second, statuses{broken: 1}}}, "failing"},
		"one replica of three":      {[]phase{{30, second, statuses{ok: 2, broken: 1}}}, "failing"},
		"a fifth fails":             {[]phase{{60, second, statuses{ok: 8, broken: 2}}}, "never"},
		"five errors of one client": {[]phase{{5, 5 * second, statuses{broken: 1}}, {60, second, nil}}, "never"},
		"a burst":                   {[]phase{{3, second, statuses{broken: 50}}, {1, 5 * second, statuses{ok: 1}}, {60, second, nil}}, "never"},
		"five abandoned polls":      {[]phase{{5, 5 * second, statuses{abandoned: 1}}, {60, second, nil}}, "never"},
		"polls on a working site":   {[]phase{{60, second, statuses{ok: 1, abandoned: 5}}}, "never"},
		"the application hangs":     {[]phase{{30, second, statuses{abandoned: 1}}}, "failing"},
		"the host is not allowed":   {[]phase{{30, second, statuses{rejected: 1}}}, "failing"},
		"ten bad requests":          {[]phase{{2, 15 * second, statuses{rejected: 5}}, {60, second, nil}}, "never"},
		"ten abandoned polls":       {[]phase{{10, 25 * second, statuses{abandoned: 1}}}, "never"},
		"a quiet application hangs": {[]phase{{20, 10 * second, statuses{abandoned: 1}}}, "failing"},
		"bad clients":               {[]phase{{60, second, statuses{ok: 1, rejected: 5}}}, "never"},
		"it has recovered":          {[]phase{{60, second, statuses{broken: 20}}, {15, second, statuses{ok: 1}}}, "ended"},
		"the visitors have left":    {[]phase{{60, second, statuses{broken: 20}}, {1, 3 * time.Minute, nil}}, "failing"},
		"the failures are too old":  {[]phase{{60, second, statuses{broken: 20}}, {1, problemMemory, nil}}, "ended"},
	} {
		for _, nodes := range []int{1, 3} {
			windows, now, got := make([]window, nodes), time.Unix(0, 0), "never"
			for _, p := range c.phases {
				for i := range p.reports {
					now = now.Add(p.every)
					var r recorder
					r.add(&httpproxy.Outcome{Status: 308}, "", "shop", nil) // a redirect counts for nothing
					for status, n := range p.each {
						for range n {
							r.add(&httpproxy.Outcome{Replica: "shop/web", Status: status, Failed: status >= abandoned}, "broken", "shop", nil)
						}
					}
					windows[i%nodes].addRequests(r.take().Routes[""], now)
					var samples []Sample
					for _, w := range windows {
						samples = append(samples, w.samples(now)...)
					}
					if Judge(samples, "requests") != "" {
						got = "failing"
					} else if got == "failing" {
						got = "ended"
					}
				}
			}
			if got != c.want || len(windows[0]) > 61 {
				t.Errorf("%s on %d nodes: got %s from %d samples, want %s", name, nodes, got, len(windows[0]), c.want)
			}
		}
	}
}

func TestFailedConnectionsToAPortAreJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, port := NewManager("n1", true, hclog.NewNullLogger()), Listener{Kind: KindPort, Name: ":5432"}
		m.metrics.add(port)
		for range 20 {
			time.Sleep(time.Second)
			m.metrics.record([]stats{{Listener: port, Connections: 2, Errors: 1, LastError: "refused"}})
		}
		if got := Judge(m.PortSamples(port.Name, time.Now()), "connections"); got != "16 of the last 32 connections failed, the latest with: refused" {
			t.Errorf("got %q", got)
		}
	})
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
	machine.SkipUnlessIntegration(t)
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
