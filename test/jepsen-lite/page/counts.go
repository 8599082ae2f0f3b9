package page

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Heights in pixels.
const (
	countsHeight = 64
	termHeight   = 16
)

// counts is the chart above the lanes, which compares the running children with the expected ones.
type counts struct {
	Y, Height         int
	Most              int    // the count at the top edge
	Running, Expected string // SVG points, with x in percent and y in children below Most
	Summary           string
}

// term is the time in which one server leads.
type term struct {
	box
	Leader string // empty if the box has no room for it
}

// level is the value of a count from an instant on.
type level struct {
	at    history.Instant
	count int
}

// countOverlaps returns how many intervals hold each instant of span.
func countOverlaps(intervals []history.Interval, span history.Interval) (levels []level) {
	changes := map[history.Instant]int{span.From: 0}
	for _, v := range intervals {
		if visible, ok := v.And(span); ok {
			changes[visible.From]++
			changes[visible.To]--
		}
	}
	delete(changes, span.To)
	count := 0
	for _, at := range slices.Sorted(maps.Keys(changes)) {
		count += changes[at]
		levels = append(levels, level{at, count})
	}
	return levels
}

// eventsOf returns the events of one type by their time. All consumers see the same events.
func eventsOf(h *history.History, kind string) map[history.Instant]history.Event {
	events := map[history.Instant]history.Event{}
	for _, stream := range h.Streams {
		for _, e := range stream.Events {
			if e.Type == kind && len(h.Clocks) > 0 {
				events[h.Clocks[0].Mono.Add(e.Time.Sub(h.Clocks[0].Wall))] = e
			}
		}
	}
	return events
}

// expectedRuns returns when each child must run. It is empty for scheduled jobs, and for children that
// clients start and stop concurrently.
func expectedRuns(h *history.History) map[history.Key]history.Interval {
	runs := map[history.Key]history.Interval{}
	end := func(key history.Key, at history.Instant) {
		if run, started := runs[key]; started && run.To == 0 {
			runs[key] = history.Interval{From: run.From, To: at}
		}
	}
	for _, l := range h.Lives { // the replicas come from a manifest
		first := runs[l.Key].From
		if l.Supervisor == history.Web && (first == 0 || l.Start < first) {
			runs[l.Key] = history.Interval{From: l.Start}
		}
	}
	ops := slices.DeleteFunc(slices.Clone(h.Ops), func(op history.Op) bool { return op.Lost || op.Supervisor == history.Cron })
	for _, op := range ops {
		switch {
		case op.Kind == history.OpStart && op.Outcome == history.OK:
			runs[op.Key] = history.Interval{From: op.Returned}
		case op.Kind == history.OpTerminate && op.Outcome != history.Refused:
			end(op.Key, op.Invoked)
		}
	}
	for at, e := range eventsOf(h, history.IntensityExceeded) {
		for key := range runs {
			if key.Supervisor == e.Supervisor {
				end(key, at)
			}
		}
	}
	return runs
}

// counts draws the running and the expected children. A process counts only while its child is expected,
// so a surplus is always a duplicate. Without an expected number, all processes count.
func (p *picture) counts(h *history.History, pass func(history.Life) bool) {
	wanted := expectedRuns(h)
	maps.DeleteFunc(wanted, func(key history.Key, _ history.Interval) bool { return !pass(history.Life{Key: key}) })
	var lives []history.Interval
	for _, l := range h.Lives {
		run, expected := wanted[l.Key]
		life, overlaps := run.And(history.Interval{From: l.Start, To: l.Last()})
		counted := expected || len(wanted) == 0 && pass(l)
		if counted && overlaps && l.Role == history.Main && l.Last() != 0 {
			lives = append(lives, life)
		}
	}
	running := countOverlaps(lives, p.span)
	expected := countOverlaps(slices.Collect(maps.Values(wanted)), p.span)
	most := slices.MaxFunc(slices.Concat(running, expected), func(a, b level) int { return cmp.Compare(a.count, b.count) }).count
	if most == 0 {
		return
	}
	p.Counts = &counts{Y: p.Bottom + lanePad, Height: countsHeight, Most: most, Running: p.points(running, most), Summary: "Running children"}
	if len(wanted) > 0 {
		p.Counts.Expected = p.points(expected, most)
		p.Counts.Summary = fmt.Sprintf("%d of %d expected children run at the end", running[len(running)-1].count, expected[len(expected)-1].count)
	}
	p.Bottom += countsHeight + 2*lanePad
}

// points returns a step line through the levels.
func (p *picture) points(levels []level, most int) string {
	var line strings.Builder
	for i, l := range levels {
		end := p.span.To
		if i+1 < len(levels) {
			end = levels[i+1].at
		}
		fmt.Fprintf(&line, "%.2f,%d %.2f,%[2]d ", p.x(l.at), most-l.count, p.x(end))
	}
	return line.String()
}

// terms draws who leads, from each election until the next, or until the leader is away.
func (p *picture) terms(h *history.History) {
	elected := eventsOf(h, history.LeaderChanged)
	times := append(slices.Sorted(maps.Keys(elected)), p.span.To)
	for i, from := range times[:len(times)-1] {
		leader, leads := elected[from].Leader, history.Interval{From: from, To: times[i+1]}
		for _, away := range history.Away(h.Actions, leader) {
			survived := leads.Holds(away.To) && away.To.Sub(away.From) < h.Timing.TTL
			if leads.Holds(away.From) && !survived {
				leads.To = away.From
			}
		}
		b, visible := p.between(leads)
		if !visible {
			continue
		}
		b.Y, b.Height = p.Bottom, termHeight
		b.Title = fmt.Sprintf("%s leads: %s to %s", leader, p.clock(max(from, p.span.From)), p.clock(leads.To))
		if b.Width < letter*float64(len(leader)+1) {
			leader = ""
		}
		p.Terms = append(p.Terms, term{b, leader})
	}
	if len(p.Terms) > 0 {
		p.Bottom += termHeight + lanePad
	}
}
