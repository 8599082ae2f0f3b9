package page

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Timeline dimensions. Widths are percentages, to fit any screen, and heights are pixels.
const (
	barHeight = 5
	rowHeight = 7  // of a bar and the gap below it
	lanePad   = 6  // above the first bar and below the last
	laneRows  = 3  // a lane has room for this many at least
	capHeight = 15 // of a row of names above the lanes
	letter    = .7 // the width of a letter, on a screen of a thousand pixels
	minWidth  = .15
	apart     = 4 // of two marks
)

// picture is a timeline with a lane for each node, a bar for each run and a band for each fault.
type picture struct {
	Counts *counts // nil without children
	Terms  []term
	Lanes  []lane
	Bands  []band
	Aways  []box // when a node was unavailable
	Bars   []box
	Marks  []mark
	Ticks  []tick
	Top    int // where the lanes begin
	Bottom int // and end

	span history.Interval
	zero history.Instant // that the ticks count from
}

type lane struct {
	Node      string
	Y, Height int
}

// box is a segment of a lane. Wrong is set if it is involved in a violation.
type box struct {
	X, Width  float64
	Y, Height int
	Title     string
	Wrong     bool
}

type band struct {
	box
	Number int
	Name   string
	End    bool // the name is right-aligned for lack of space
}

// Text is where the name begins, or ends.
func (b band) Text() float64 {
	if b.End {
		return b.X + b.Width
	}
	return b.X
}

// mark is a violation, or several that are too near to each other to be told apart.
type mark struct {
	X           float64
	First, Last int
}

func (m mark) Text() string {
	if m.First == m.Last {
		return fmt.Sprint(m.First)
	}
	return fmt.Sprintf("%d–%d", m.First, m.Last)
}

// Width returns the width of the text's background, in pixels.
func (m mark) Width() int { return 10 + 6*utf8.RuneCountInString(m.Text()) }

func (m mark) Left() int { return -m.Width() / 2 }

type tick struct {
	X    float64
	Text string
}

// draw builds the timeline of a span from the runs that pass the filter.
func draw(h *history.History, span history.Interval, zero history.Instant, wrong []violation, pass func(history.Life) bool) *picture {
	p := &picture{span: span, zero: zero}
	p.bands(h)
	p.counts(h, pass)
	p.terms(h)
	for _, node := range h.Nodes {
		p.lane(h, node, wrong, pass)
	}
	for i := range p.Bands {
		p.Bands[i].Height = p.Bottom - p.Bands[i].Y
	}
	for _, w := range wrong {
		x := p.x(w.at())
		if n := len(p.Marks); n > 0 && math.Abs(x-p.Marks[n-1].X) < apart {
			p.Marks[n-1].Last = w.Number
		} else if w.at() != 0 && span.Holds(w.at()) {
			p.Marks = append(p.Marks, mark{x, w.Number, w.Number})
		}
	}
	p.ticks()
	return p
}

func (p *picture) x(at history.Instant) float64 {
	at = min(max(at, p.span.From), p.span.To)
	return 100 * float64(at-p.span.From) / float64(p.span.To-p.span.From)
}

// between is a box from one instant to another; ok is false when no part of it is in the picture. To 0 = it has not ended.
func (p *picture) between(v history.Interval) (b box, ok bool) {
	in, ok := v.And(p.span)
	if !ok {
		return b, false
	}
	b.X = p.x(in.From)
	b.Width = max(p.x(in.To)-b.X, minWidth)
	return b, true
}

// bands draws each fault from injection to repair, packing the names into as few rows as possible.
func (p *picture) bands(h *history.History) {
	var rows []float64 // where the last name of each ends
	for i, r := range h.Rounds {
		if r.Inject == 0 {
			continue
		}
		b, ok := p.between(history.Interval{From: r.Inject, To: r.Heal})
		if !ok {
			continue
		}
		from, length := b.X, letter*float64(len(r.Fault)+4)
		ends := from+length > 100
		if ends {
			from = b.X + b.Width - length
		}
		row := slices.IndexFunc(rows, func(end float64) bool { return end < from })
		if row < 0 {
			row, rows = len(rows), append(rows, 0)
		}
		rows[row] = from + length
		b.Y = capHeight * row
		b.Title = fmt.Sprintf("%s: %s to %s", r.Fault, p.clock(r.Inject), p.clock(r.Heal))
		p.Bands = append(p.Bands, band{box: b, Number: i + 1, Name: r.Fault, End: ends})
	}
	p.Top = capHeight*len(rows) + 4
	p.Bottom = p.Top
}

// lane draws a node: its children, each bar in the first row that is free.
func (p *picture) lane(h *history.History, node string, wrong []violation, pass func(history.Life) bool) {
	y := p.Bottom + lanePad
	var rows []history.Instant // when the last bar of each ends
	bars := len(p.Bars)
	for _, l := range slices.SortedFunc(slices.Values(h.Lives), func(a, b history.Life) int { return cmp.Compare(a.Start, b.Start) }) {
		b, ok := p.between(history.Interval{From: l.Start, To: l.Last()})
		if l.Node != node || l.Last() == 0 || !ok || !pass(l) {
			continue
		}
		row := slices.IndexFunc(rows, func(end history.Instant) bool { return end < l.Start })
		if row < 0 {
			row, rows = len(rows), append(rows, 0)
		}
		rows[row] = l.Last()
		b.Y, b.Height = y+rowHeight*row, barHeight
		b.Title = fmt.Sprintf("%s on %s: %s to %s, incarnation %d", l.Key, node, p.clock(l.Start), p.clock(l.Last()), l.Incarnation)
		b.Wrong = slices.ContainsFunc(wrong, func(w violation) bool {
			return slices.ContainsFunc(w.Found, func(f check.Finding) bool {
				return f.Key == l.Key && f.At != 0 && l.Start <= f.At.Add(near) && l.Last() >= f.At.Add(-near)
			})
		})
		p.Bars = append(p.Bars, b)
	}
	started := slices.ContainsFunc(h.Actions, func(a history.Action) bool { return a.Node == node && a.What == history.Started })
	if len(p.Bars) == bars && !started {
		return // a spare node that never joined
	}
	l := lane{Node: node, Y: p.Bottom, Height: 2*lanePad + rowHeight*max(len(rows), laneRows)}
	for _, v := range history.Away(h.Actions, node) {
		if b, ok := p.between(v); ok {
			b.Y, b.Height = l.Y, l.Height
			b.Title = fmt.Sprintf("%s is down, paused or partitioned: %s to %s", node, p.clock(v.From), p.clock(v.To))
			p.Aways = append(p.Aways, b)
		}
	}
	p.Lanes = append(p.Lanes, l)
	p.Bottom += l.Height
}

// near is the maximum distance between a violation and a run that is highlighted for it.
const near = 20 * time.Millisecond

// ticks chooses about four to nine round values for the time axis.
func (p *picture) ticks() {
	length := p.span.To.Sub(p.span.From)
	step := 10 * time.Millisecond
	for _, factor := range []time.Duration{2, 5, 10, 20, 50, 100, 200, 500, 1000, 3000, 6000, 12000, 30000, 60000} {
		if length/step > 8 {
			step = factor * 10 * time.Millisecond
		}
	}
	for after := p.span.From.Sub(p.zero).Truncate(step) + step; after < p.span.To.Sub(p.zero); after += step {
		p.Ticks = append(p.Ticks, tick{p.x(p.zero.Add(after)), seconds(after)})
	}
}

func (p *picture) clock(at history.Instant) string {
	if at == 0 {
		return "the end"
	}
	return seconds(at.Sub(p.zero))
}

// seconds formats a duration for display.
func seconds(d time.Duration) string {
	switch {
	case d >= 10*time.Minute:
		return d.Round(time.Minute).String()
	case d%time.Second == 0:
		return fmt.Sprintf("%d s", d/time.Second)
	case d >= 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}
