package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	sup "github.com/supnode/supnode/supervisor"
)

func TestScheduleAndRetries(t *testing.T) {
	ago := func(d time.Duration) int64 { return noon.Add(-d).UnixNano() }
	const m, h = time.Minute, time.Hour
	for name, c := range map[string]struct {
		record       fsm.BackupRecord
		due, overdue bool
	}{
		"never":                        {fsm.BackupRecord{}, true, false},
		"an interrupted repair":        {fsm.BackupRecord{Last: ago(h), Damaged: true}, true, false},
		"recent":                       {fsm.BackupRecord{Last: ago(23 * h)}, false, false},
		"a day ago":                    {fsm.BackupRecord{Last: ago(24 * h)}, true, false},
		"late":                         {fsm.BackupRecord{Last: ago(37 * h)}, true, true},
		"by a clock that was ahead":    {fsm.BackupRecord{Last: ago(-48 * h)}, true, false},
		"just failed":                  {fsm.BackupRecord{FailingSince: ago(m / 2), FailedAt: ago(m / 2)}, false, false},
		"failed a minute ago":          {fsm.BackupRecord{Last: ago(h), FailingSince: ago(m), FailedAt: ago(m)}, true, false},
		"failing for an hour":          {fsm.BackupRecord{FailingSince: ago(90 * m), FailedAt: ago(30 * m)}, false, false},
		"failing, and never succeeded": {fsm.BackupRecord{FailingSince: ago(100 * h), FailedAt: ago(6 * h)}, true, true},
	} {
		target := target{record: c.record, policy: sup.BackupPolicy{Every: sup.Of(defaultEvery)}}
		if due, overdue := target.isDue(noon), target.isOverdue(noon); due != c.due || overdue != c.overdue {
			t.Errorf("%s: due is %t, and overdue %t", name, due, overdue)
		}
		if target.policy.Method = sup.BackupOff; target.isDue(noon) || target.isOverdue(noon) {
			t.Errorf("%s: a volume that is off is due", name)
		}
	}
}

func TestProblems(t *testing.T) {
	for _, c := range []struct {
		problem string
		backup  sup.BackupInfo
		want    string
	}{
		{errNotSetUp.Error(), sup.BackupInfo{Name: "shop/data"}, "backup_missing"},
		{errNotSetUp.Error(), sup.BackupInfo{Name: "shop/data", Method: sup.BackupOff}, ""},
		{errNotSetUp.Error(), sup.BackupInfo{Name: "state"}, ""},
		{"suspended", sup.BackupInfo{Name: "state"}, "backup_missing"},
		{"", sup.BackupInfo{Name: "shop/data"}, "backup_missing"},
		{"", sup.BackupInfo{Name: "shop/data", Last: noon}, ""},
		{"", sup.BackupInfo{Name: "shop/data", Last: noon, Overdue: true}, "backup_overdue"},
		{"", sup.BackupInfo{Name: "state", Failure: "failed", Output: "private", Overdue: true}, "backup_failed backup_overdue"},
		{"", sup.BackupInfo{Name: "shop/data", Last: noon, Final: true, Failure: "failed"}, ""},
		{"", sup.BackupInfo{Name: "prune"}, ""},
		{"", sup.BackupInfo{Name: "prune", Failure: "failed", Output: "private", Overdue: true}, "backup_prune"},
	} {
		found := problemsOf(sup.BackupStatus{Problem: c.problem, Backups: []sup.BackupInfo{c.backup}})
		var kinds []string
		for k := range found {
			kinds = append(kinds, k.Name)
		}
		slices.Sort(kinds)
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%q, %+v: got %q", c.problem, c.backup, got)
		}
		for _, list := range found {
			if strings.Contains(list[0].Detail, "private") {
				t.Errorf("a problem shows output: %s", list[0].Detail)
			}
		}
	}
}

func TestFailedPruneSaysHowToRepeatIt(t *testing.T) {
	found := problemsOf(sup.BackupStatus{Backups: []sup.BackupInfo{{Name: "prune", Failure: "failed"}}})[health.BackupPrune]
	if len(found) != 1 || !strings.Contains(found[0].Detail, "`supnode backups run prune`") {
		t.Errorf("got %v", found)
	}
}

func TestMissingBackupDoesNotDenyThoseOfEarlierCopies(t *testing.T) {
	found := problemsOf(sup.BackupStatus{Backups: []sup.BackupInfo{{Name: "shop/data"}}})[health.BackupMissing]
	if len(found) != 1 || !strings.HasPrefix(found[0].Detail, "the current copy of volume shop/data") {
		t.Errorf("got %v", found)
	}
}
