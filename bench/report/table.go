package report

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
)

// JSON writes the report as JSON.
func (r *Report) JSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

// Table writes the medians in a table that fits 100 columns. A regression is marked with "!".
func (r *Report) Table(w io.Writer) error {
	var b strings.Builder
	line := func(cells ...any) {
		b.WriteString(strings.TrimRight(fmt.Sprintf("%-43s %9s %9s%1s %5s  %-21s %s", cells...), " ") + "\n")
	}
	fmt.Fprintf(&b, "%s\n\n", r.Machine)
	line("MEASUREMENT", "CURRENT", r.Release, "", "RATIO", "TARGET", "")
	goal := ""
	for _, row := range r.Rows {
		if row.Goal != goal {
			goal = row.Goal
			fmt.Fprintf(&b, "%s:\n", goal)
		}
		var regressed, ratio, target, verdict string
		if row.Regressed {
			regressed = "!"
		}
		if t := row.Target; t != nil {
			if target, verdict = t.Text, "FAIL"; t.Met {
				verdict = "PASS"
			}
			if t.Ratio != 0 {
				ratio = fmt.Sprintf("%.2f", t.Ratio)
			}
		}
		line("  "+row.Name, quantity(row.Current, row.Unit), quantity(row.Release, row.Unit), regressed, ratio, target, verdict)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// quantity formats a median with at least three significant digits.
func quantity(s *Summary, unit string) string {
	if s == nil {
		return ""
	}
	x := s.Median
	if unit == "s" {
		for _, smaller := range []string{"ms", "µs", "ns"} {
			if x > 0 && x < 1 {
				x, unit = x*1000, smaller
			}
		}
	}
	decimals := 2
	if x >= 100 || x == math.Trunc(x) {
		decimals = 0
	} else if x >= 10 {
		decimals = 1
	}
	return strings.TrimSpace(fmt.Sprintf("%.*f %s", decimals, x, unit))
}
