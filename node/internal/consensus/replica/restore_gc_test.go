package replica

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestPauseGCKeepsLimitsAndRestoresSettings(t *testing.T) {
	const percent, gomemlimit, off = 150, 4 << 30, -1
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(gomemlimit))
	expect := func(when string, percent, limit int64) {
		t.Helper()
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
		metrics.Read(s)
		if p, l := int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64()); p != percent || l != limit {
			t.Errorf("%s: GOGC is %d and GOMEMLIMIT is %d, want %d and %d", when, p, l, percent, limit)
		}
	}
	for _, limit := range []int64{gomemlimit / 2, gomemlimit * 2} {
		first := pauseGC(limit)
		second := pauseGC(limit) // another server in this process
		expect("during a pause", off, min(limit, gomemlimit))
		first()
		second()
		expect("after overlapping pauses", percent, gomemlimit)
	}
	defer pauseGC(0)()
	expect("without a known limit", percent, gomemlimit)
}
