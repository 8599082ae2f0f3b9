//go:build integration

package report

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSummarizeUsesNearestRank(t *testing.T) {
	for _, want := range []Summary{{1, 1, 1, 1}, {2, 1, 2, 2}, {5, 3, 5, 5}, {100, 50, 99, 100}, {101, 51, 100, 101}} {
		var samples []float64
		for i := range want.N {
			samples = append(samples, float64(want.N-i))
		}
		if got := Summarize(samples); *got != want {
			t.Errorf("got %v, want %v", *got, want)
		}
	}
	if got := Summarize(nil); got != nil {
		t.Errorf("no samples: got %v", got)
	}
}

func TestFormats(t *testing.T) {
	r := Report{Release: "v1", Rows: []Row{
		{"restart", "Restart", "s", &Summary{Median: 12.34}, &Summary{Median: 0.00251}, &Target{"≤ 1.2× commit", 1.5, false}, true},
		{"freeze", "Duplicates", "", &Summary{}, nil, &Target{Text: "0", Met: true}, false},
	}}
	var b bytes.Buffer
	if err := r.Table(&b); err != nil {
		t.Fatal(err)
	}
	const want = "v1 RATIO TARGET restart: Restart 12.3 s 2.51 ms! 1.50 ≤ 1.2× commit FAIL freeze: Duplicates 0 0 PASS"
	if got := strings.Join(strings.Fields(b.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want suffix %q", got, want)
	}
	b.Reset()
	if err := r.JSON(&b); err != nil {
		t.Fatal(err)
	}
	var decoded Report
	if err := json.Unmarshal(b.Bytes(), &decoded); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(r, decoded); diff != "" {
		t.Error(diff)
	}
}

func TestThisMachineIsDescribed(t *testing.T) {
	m := ThisMachine(t.TempDir())
	if m.Cores < 1 || m.CPU == "" || m.Kernel == "" || m.Kernel == "?" || m.Filesystem == "?" || len(strings.Fields(m.LoadBefore)) != 3 {
		t.Errorf("%+v", m)
	}
}
