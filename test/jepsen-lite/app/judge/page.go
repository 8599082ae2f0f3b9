package judge

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"
)

const (
	// columns is the resolution of the timeline for requests.
	columns = 300
	// problemGap is the longest time between two reports of a problem that are drawn as one bar.
	problemGap = 8 * time.Second
)

// A lane is a row of the timeline.
type lane struct {
	Name string
	Bars []bar
}

type bar struct {
	Span
	Class, Title string
	Height       int // in percent
}

// A group is a list of lanes under one heading.
type group struct {
	Name  string
	Lanes []*lane
}

func (g *group) lane(name string) *lane {
	i, found := slices.BinarySearchFunc(g.Lanes, name, func(l *lane, name string) int { return strings.Compare(l.Name, name) })
	if !found {
		g.Lanes = slices.Insert(g.Lanes, i, &lane{Name: name})
	}
	return g.Lanes[i]
}

// add extends the last bar if that ended less than gap ago.
func (l *lane) add(s Span, class, title string, gap time.Duration) {
	if n := len(l.Bars); n > 0 && gap > 0 && s.Start-l.Bars[n-1].End < gap {
		l.Bars[n-1].End = s.End
		return
	}
	l.Bars = append(l.Bars, bar{s, class, title, 100})
}

func (r Report) drawRequests() group {
	g, width := group{Name: "Requests"}, max(time.Second, r.End/columns)
	for start := Time(0); start < r.End; start += width {
		column := Span{start, start + width - 1}
		total, failures := map[*lane]int{}, map[*lane][]string{}
		for _, q := range r.requests(func(q Request) bool { return q.End != 0 && column.contains(q.Start) }) {
			l := g.lane(q.Host)
			total[l]++
			if q.Error != "" {
				failures[l] = append(failures[l], q.Error)
			}
		}
		for l, n := range total {
			l.add(column, "good", fmt.Sprint(n, " requests"), 0)
			if f := failures[l]; len(f) > 0 {
				l.Bars = append(l.Bars, bar{column, "bad", fmt.Sprintf("%d of %d failed: %s", len(f), n, f[0]), max(20, 100*len(f)/n)})
			}
		}
	}
	return g
}

func (r Report) timeline() []group {
	faults, actions, problems := group{Name: "Faults"}, group{Name: "Actions"}, group{Name: "Problems"}
	calls, run := group{Name: "Notifications"}, group{Name: "Run"}
	byKind := map[Kind]*group{Fault: &faults, Action: &actions, Planned: &actions, Recovery: &run}
	for _, e := range r.Events {
		if e.End == 0 {
			e.End = r.End
		}
		name, _, _ := strings.Cut(e.Name, " ")
		byKind[e.Kind].lane(name).add(e.Span, string(e.Kind), e.Name+" "+e.Error, 0)
	}
	for _, s := range r.Statuses {
		for _, p := range s.Problems {
			problems.lane(p.Kind).add(Span{s.At, s.At}, "problem", p.Node+" "+p.Detail, problemGap)
		}
	}
	for _, at := range r.Alerts {
		calls.lane("webhook").add(Span{at, at}, "problem", "webhook", 0)
	}
	for _, at := range r.Heartbeats {
		calls.lane("heartbeat").add(Span{at, at}, "good", "heartbeat", 0)
	}
	for _, s := range r.Busy {
		run.lane("busy machine").add(s, "busy", "processes waited for a CPU", time.Second)
	}
	for _, v := range r.Verdicts {
		for _, f := range v.Violations {
			run.lane("violations").add(Span{f.At, f.At}, "bad", f.Text, 0)
		}
	}
	return []group{r.drawRequests(), faults, actions, problems, calls, run}
}

//go:embed page.html
var pageText string

// WritePage writes the report as HTML, with requests, faults and problems on one timeline.
func (r Report) WritePage(w io.Writer) error {
	var ticks []Time
	step := (r.End / 8).Truncate(30*time.Second) + 30*time.Second
	for t := Time(0); t < r.End-step/2; t += step {
		ticks = append(ticks, t)
	}
	percent := func(t Time) string { return fmt.Sprintf("%.2f%%", 100*float64(t)/float64(max(1, r.End))) }
	return template.Must(template.New("page").Funcs(template.FuncMap{
		"timeline": r.timeline,
		"ticks":    func() []Time { return ticks },
		"left":     percent,
		"width":    func(s Span) string { return percent(s.End - s.Start) },
		"round":    func(t Time) Time { return t.Round(time.Second) },
	}).Parse(pageText)).Execute(w, r)
}
