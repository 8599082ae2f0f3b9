package check

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// detects requires that the lives pass, and that each defect is reported with the text of its key.
func detects(t *testing.T, check func(*history.History) *Verdict, lives []history.Life, defects map[string]func([]history.Life)) {
	t.Helper()
	h := good() // the fault lasts from 1 s to 3 s, and the cluster converges at 4.5 s
	h.Lives = lives
	if v := check(h); v.Checked == 0 || v.Violated > 0 {
		t.Errorf("correct history: %s", Report{v})
	}
	for want, spoil := range defects {
		h.Lives = append([]history.Life(nil), lives...)
		spoil(h.Lives)
		if got := (Report{check(h)}).String(); !strings.Contains(got, want) {
			t.Errorf("missing %q in\n%s", want, got)
		}
	}
}

func TestKeepChecker(t *testing.T) {
	k := history.Key{Supervisor: history.Keepers, Child: "k"}
	detects(t, Keep, []history.Life{life(k, "n1", 1, ms, 5000*ms), life(a, "n1", 2, ms, 2000*ms)}, map[string]func([]history.Life){
		"stopped during":     func(l []history.Life) { l[0].Ticks = l[1].Ticks },
		"outlived its lease": func(l []history.Life) { l[1].Ticks = l[0].Ticks },
		"started again":      func(l []history.Life) { l[1] = life(k, "n2", 3, 3000*ms, 5000*ms) },
	})
}

func TestScheduleChecker(t *testing.T) {
	var runs []history.Life
	for i := range history.Instant(3) {
		due := i * 1000 * ms
		runs = append(runs, life(history.Key{Supervisor: history.Cron, Child: "tick"}, "n1", uint64(i+1), due+ms, due+100*ms))
		runs[i].Scheduled = wall(due)
	}
	detects(t, Schedule, runs, map[string]func([]history.Life){
		"again or out of order": func(l []history.Life) { l[2].Scheduled = l[1].Scheduled },
		"500ms early":           func(l []history.Life) { l[2].Start = 1500 * ms },
		"first run for 10s":     func(l []history.Life) { l[0].Scheduled = wall(-9000 * ms) },
	})
}

func TestBudgetChecker(t *testing.T) {
	var lives []history.Life
	for i := range history.Instant(history.WebReplicas) {
		k := history.Key{Supervisor: history.Web, Child: fmt.Sprint("app.", i)}
		old := life(k, "n1", 1, ms, (i+1)*500*ms)
		old.Stop = "SIGTERM"
		lives = append(lives, old, life(k, "n1", 2, old.Last()+50*ms, 5000*ms))
	}
	detects(t, Budget, lives, map[string]func([]history.Life){
		"only 2 of the other 3": func(l []history.Life) { l[1].Start = l[2].Last() + ms },
		"replaced 0 times":      func(l []history.Life) { l[7].Start = 0 },
	})
}
