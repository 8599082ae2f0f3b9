package judge

import (
	"strings"
	"testing"
	"time"
)

func seconds(n int) Time { return Time(n) * time.Second }

func span(from, to int) Span { return Span{seconds(from), seconds(to)} }

// rate is the number of requests in each second of quietHistory.
const rate = 2

// quietHistory returns ten minutes in which nothing goes wrong.
func quietHistory() *History {
	h := &History{End: seconds(600), Audits: []Audit{{At: seconds(600)}}}
	for n := range 600 * rate {
		at := seconds(n) / rate
		h.Requests = append(h.Requests, Request{Span: Span{at, at + time.Millisecond}, Host: "n1", Earlier: n, Database: 1})
		h.Statuses = append(h.Statuses, Status{At: at, Host: "n1"})
		h.Censuses = append(h.Censuses, Census{at, []string{"n1"}})
		if at%time.Minute == 0 {
			h.Heartbeats = append(h.Heartbeats, at)
		}
	}
	return h
}

type change = func(*History)

func during(from, to int, f func(h *History, n int)) change {
	return func(h *History) {
		for n := from * rate; n < to*rate; n++ {
			f(h, n)
		}
	}
}

func fail(from, to int) change {
	return during(from, to, func(h *History, n int) { h.Requests[n].Error = "<b>503" })
}

func lose(from, to int) change {
	return during(from, to, func(h *History, n int) { h.Audits[0].Absent = append(h.Audits[0].Absent, n) })
}

// rewind makes the database return to the data of an earlier time.
func rewind(at, to int) change {
	return during(at, 600, func(h *History, n int) { h.Requests[n].Earlier -= (at - to) * rate })
}

func successor(from, to int) change {
	return during(from, to, func(h *History, n int) { h.Requests[n].Database = 2 })
}

func problem(kind string, from, to int) change {
	return during(from, to, func(h *History, n int) { h.Statuses[n].Problems = []Problem{{Kind: kind}} })
}

func critical(from, to int) change {
	return during(from, to, func(h *History, n int) {
		h.Statuses[n].Problems = []Problem{{Kind: "route_failing", Severity: "critical"}}
	})
}

func silent(from, to int) change {
	return during(from, to, func(h *History, n int) { h.Statuses[n].Silent = true })
}

func event(kind Kind, from, to int) change {
	return func(h *History) { h.Events = append(h.Events, Event{Span: span(from, to), Kind: kind, Name: "step"}) }
}

func minority(host string) change {
	return func(h *History) { h.Minorities = []Minority{{span(100, 120), host}} }
}

func TestCheck(t *testing.T) {
	restore := func(h *History) { h.Restores = []Restore{{span(195, 200), seconds(100)}} }
	alert := func(at int) change { return func(h *History) { h.Alerts = []Time{seconds(at)} } }
	busy := func(h *History) { h.Busy = []Span{span(0, 600)} }
	stall := func(h *History) { h.Stalls = []Span{span(101, 105)} }
	planned, outage, named := event(Planned, 100, 110), fail(100, 230), problem("route_failing", 110, 230)
	for _, c := range []struct {
		name, want string // the violated promises; an undecided one ends with ?
		changes    []change
	}{
		{"quiet", "", nil},
		{"lost row", "rows", []change{lose(102, 103), busy, stall}},
		{"lost row that was not acknowledged", "", []change{lose(50, 51), fail(50, 51)}},
		{"restore", "", []change{restore, lose(100, 200), rewind(200, 100)}},
		{"restore of too old a backup", "rows current", []change{restore, lose(99, 200), rewind(200, 99)}},
		{"loss after a restore", "rows", []change{restore, lose(201, 202)}},
		{"older data before the restore", "current", []change{restore, rewind(150, 120)}},
		{"empty database", "current", []change{rewind(200, 0)}},
		{"concurrent requests", "", []change{func(h *History) { h.Requests[10].End, h.Requests[11].Earlier = h.Requests[11].End, 10 }}},
		{"restarted database", "", []change{successor(100, 600)}},
		{"former database returns", "single", []change{successor(100, 101)}},
		{"two processes", "single", []change{func(h *History) { h.Censuses[7].Hosts = []string{"n1", "n2"} }}},
		{"action fails a request", "planned", []change{planned, fail(105, 106), busy}},
		{"action fails", "planned", []change{planned, func(h *History) { h.Events[0].Error = "refused" }}},
		{"action restarts the database between two requests", "planned", []change{planned, successor(105, 600), busy}},
		{"database restarts before an action", "", []change{planned, successor(95, 600)}},
		{"database restarts after an action", "", []change{planned, successor(115, 600)}},
		{"database restarts during a stall", "planned?", []change{planned, successor(105, 600), stall}},
		{"action loses a node", "planned", []change{planned, fail(105, 106), problem("node_down", 105, 108)}},
		{"busy machine loses a node", "planned?", []change{planned, fail(105, 106), problem("node_down", 105, 108), busy}},
		{"action during a stall", "planned?", []change{planned, fail(105, 106), stall}},
		{"action during a fault", "", []change{event(Action, 100, 110), fail(105, 106)}},
		{"host serves without a majority", "", []change{minority("n1"), fail(90, 100)}},
		{"host fails without a majority", "minority", []change{minority("n1"), fail(105, 106), busy}},
		{"host without the database fails", "", []change{minority("n2"), fail(105, 106)}},
		{"false alarm", "quiet", []change{critical(100, 130)}},
		{"false alarm during an action", "quiet", []change{planned, critical(105, 106)}},
		{"alarm during a fault", "", []change{event(Fault, 100, 120), critical(100, 130)}},
		{"alarm after failed requests", "", []change{fail(100, 120), critical(110, 130)}},
		{"alarm long after failed requests", "quiet", []change{fail(100, 120), critical(110, 150)}},
		{"short outage", "", []change{fail(100, 210)}},
		{"outage without a problem", "alerts", []change{outage, alert(170)}},
		{"outage of all hosts", "", []change{outage, silent(100, 600), func(h *History) { h.Heartbeats = h.Heartbeats[:2] }}},
		{"outage of all hosts without a call", "alerts", []change{outage, silent(100, 600)}},
		{"hosts return without a problem", "alerts", []change{outage, silent(100, 150), alert(170)}},
		{"outage without a call", "alerts", []change{outage, named}},
		{"outage with an alert", "", []change{outage, named, alert(170)}},
		{"outage with a late alert", "alerts", []change{outage, named, alert(225)}},
		{"outage with an unrelated alert", "alerts", []change{outage, named, alert(20), event(Recovery, 30, 40)}},
		{"outage stops the heartbeat", "", []change{outage, named, func(h *History) { h.Heartbeats = h.Heartbeats[:2] }}},
		{"recovery", "", []change{event(Recovery, 100, 400), fail(100, 150), problem("backup_failed", 100, 399)}},
		{"late recovery", "recovery", []change{event(Recovery, 100, 400), fail(240, 241)}},
		{"late recovery on a busy machine", "", []change{event(Recovery, 100, 400), fail(240, 241), busy}},
		{"request that hangs", "recovery", []change{event(Recovery, 100, 400), func(h *History) { h.Requests[300].End = 0 }}},
		{"problem that stays", "recovery", []change{event(Recovery, 100, 470), problem("volume", 100, 600)}},
		{"notice that stays", "", []change{event(Recovery, 100, 470), problem("proxy_failed", 100, 600)}},
		{"lapses that stay", "", []change{event(Recovery, 100, 470), problem("lease_lapses", 100, 600)}},
	} {
		h := quietHistory()
		for _, apply := range c.changes {
			apply(h)
		}
		report, got := Check(h), ""
		for _, v := range report.Verdicts {
			got += strings.Repeat(" "+v.Name, len(v.Violations)) + strings.Repeat(" "+v.Name+"?", len(v.Undecided))
		}
		if strings.TrimSpace(got) != c.want || report.OK() != (c.want == "" || strings.HasSuffix(c.want, "?")) {
			t.Errorf("%s: want %q, got\n%v", c.name, c.want, report)
		}
	}
}

func TestIncompleteRunIsNotClean(t *testing.T) {
	interrupted := quietHistory()
	interrupted.Error = "interrupted"
	for _, h := range []*History{{}, interrupted} {
		if report := Check(h); report.OK() {
			t.Error(report)
		}
	}
}

func TestPageHasOneTimeline(t *testing.T) {
	h := quietHistory()
	for _, apply := range []change{event(Fault, 300, 360), fail(300, 360), problem("node_down", 300, 360)} {
		apply(h)
	}
	var page strings.Builder
	if err := Check(h).WritePage(&page); err != nil {
		t.Fatal(err)
	}
	for _, class := range []string{"fault", "bad", "problem"} {
		if !strings.Contains(page.String(), `class="`+class+`" style="left: 50.00%`) {
			t.Errorf("no %s bar begins in the middle", class)
		}
	}
	if strings.Contains(page.String(), "<b>") {
		t.Error("a response is not escaped")
	}
}

func TestOnlyAnOverlappingFaultExcusesARollout(t *testing.T) {
	h := &History{Events: []Event{{Span: span(10, 20), Kind: Fault}, {Span: span(30, 60), Kind: Action}}}
	for rollout, want := range map[Span]bool{
		span(1, 9): false, span(5, 15): true, span(12, 18): true, span(5, 25): true, span(21, 50): false,
	} {
		if got := h.HasFault(rollout); got != want {
			t.Errorf("HasFault(%v) = %t", rollout, got)
		}
	}
}
