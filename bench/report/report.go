// Package report is an implementation detail that formats benchmark results as a table or as JSON.
package report

import (
	"math"
	"slices"
)

// Report holds the results of one run.
type Report struct {
	Machine Machine `json:"machine"`
	Release string  `json:"release"` // the version measured for comparison
	Rows    []Row   `json:"rows"`
}

// Row is one measurement.
type Row struct {
	Goal    string   `json:"goal,omitempty"`
	Name    string   `json:"name"`
	Unit    string   `json:"unit,omitempty"`
	Current *Summary `json:"current"`
	Release *Summary `json:"release,omitempty"`
	Target  *Target  `json:"target,omitempty"`
	// Regressed is set if Current is more than a tenth worse than Release.
	Regressed bool `json:"regressed,omitempty"`
}

// Target is a pass mark and its result.
type Target struct {
	Text  string  `json:"text"`
	Ratio float64 `json:"ratio,omitempty"` // set if the target is relative to another measurement
	Met   bool    `json:"met"`
}

// Summary describes a set of samples. Percentiles use the nearest rank.
type Summary struct {
	N      int     `json:"n"`
	Median float64 `json:"median"`
	P99    float64 `json:"p99"`
	Max    float64 `json:"max"`
}

// Summarize returns nil if there are no samples.
func Summarize(samples []float64) *Summary {
	if len(samples) == 0 {
		return nil
	}
	sorted := slices.Sorted(slices.Values(samples))
	percentile := func(p int) float64 { return sorted[int(math.Ceil(float64(p*len(sorted))/100))-1] }
	return &Summary{N: len(sorted), Median: percentile(50), P99: percentile(99), Max: percentile(100)}
}
