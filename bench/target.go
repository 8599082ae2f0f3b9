package main

import (
	"fmt"
	"math"

	"github.com/supnode/supnode/bench/report"
)

// metric is a row of the report.
type metric struct {
	goal, name, unit string
	target           target // may be nil
	higherIsBetter   bool   // although it is not a rate
}

// target judges a metric. It returns nil if the value to compare with was not measured.
type target func(*bench, *metric) *report.Target

// reference is the value that a metric is divided by, or NaN if that was not measured.
type reference func(*bench, *metric) float64

func (v *version) median(m *metric) float64 {
	if s := v.summary(m); s != nil {
		return s.Median
	}
	return math.NaN()
}

// sum refers to the sum of other metrics.
func sum(parts ...*metric) reference {
	return func(b *bench, _ *metric) (total float64) {
		for _, m := range parts {
			total += b.current.median(m)
		}
		return total
	}
}

// released refers to the same metric of the last release.
func released(b *bench, m *metric) float64 { return b.release.median(m) }

// ratio requires a rate to be at least, and any other metric at most, factor times the reference.
func ratio(factor float64, name string, ref reference) target {
	return func(b *bench, m *metric) *report.Target {
		r := b.current.median(m) / ref(b, m)
		if math.IsNaN(r) {
			return nil
		}
		relation, met := "≤", r <= factor
		if m.unit == "/s" {
			relation, met = "≥", r >= factor
		}
		return &report.Target{Text: fmt.Sprintf("%s %.3g× %s", relation, factor, name), Ratio: r, Met: met}
	}
}

// tolerance is how much worse than the last release a row may be.
const tolerance = 1.1

// regressed reports whether a time, size or rate is worse than the last release's. Counts have targets.
func (b *bench) regressed(m *metric) bool {
	r := b.current.median(m) / b.release.median(m)
	if m.unit == "/s" || m.higherIsBetter {
		r = 1 / r
	}
	return m.unit != "" && m.goal != "limits" && r > tolerance
}

func atMost(limit float64) target {
	return func(b *bench, m *metric) *report.Target {
		text := fmt.Sprintf("≤ %g %s", limit, m.unit)
		if limit == 0 {
			text = "none"
		}
		return &report.Target{Text: text, Met: b.current.median(m) <= limit}
	}
}

func atLeast(limit float64) target {
	return func(b *bench, m *metric) *report.Target {
		return &report.Target{Text: fmt.Sprintf("≥ %g", limit), Met: b.current.median(m) >= limit}
	}
}

// leaseWait allows the lease wait, the given number of elections and the failover itself.
func leaseWait(elections float64) target {
	return ratio(1, "(wait + kill)", func(b *bench, _ *metric) float64 {
		return b.lease.Wait().Seconds() + elections*b.lease.Election().Seconds() + b.current.median(followerKill1k)
	})
}

func (b *bench) rows() (rows []report.Row) {
	for _, m := range metrics {
		row := report.Row{Goal: m.goal, Name: m.name, Unit: m.unit, Current: b.current.summary(m), Release: b.release.summary(m),
			Regressed: b.regressed(m)}
		if row.Current == nil {
			continue
		}
		if m.target != nil {
			row.Target = m.target(b, m)
		}
		rows = append(rows, row)
	}
	return rows
}
