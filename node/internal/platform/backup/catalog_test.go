package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

var noon = time.Date(2026, 3, 15, 12, 0, 0, 0, time.UTC) // a Sunday

// saved returns the snapshots of a complete run, whose ID is its age in hours. Its marker is the last.
func saved(hours int, copyID string, names ...string) (all []snapshot) {
	common := []string{tagOwn, fmt.Sprint("run=h", hours), "cluster=c", fmt.Sprint("time=", noon.Add(-time.Duration(hours)*time.Hour).UnixMilli())}
	marker := append(slices.Clone(common), tagMarker)
	for _, name := range names {
		tags := append(slices.Clone(common), "name="+name, "copy="+copyID)
		if copyID == "empty" {
			tags = append(tags, tagCreated)
		}
		all, marker = append(all, snapshot{ID: fmt.Sprintf("%d:%s", hours, name), Tags: tags}), append(marker, "size:"+name+"=10")
	}
	return append(all, snapshot{ID: fmt.Sprint(hours, ":marker"), Tags: marker, Time: noon.Add(-time.Duration(hours) * time.Hour)})
}

// tagged gives snapshots a tag, which takes precedence over their own.
func tagged(tag string, all []snapshot) []snapshot {
	for i := range all {
		all[i].Tags = append([]string{tag}, all[i].Tags...)
	}
	return all
}

func TestOnlyCompleteRunsAreListed(t *testing.T) {
	whole := saved(1, "a", "shop/data", "shop/wal")
	if got := newCatalog(whole).of(""); len(got) != 2 || got[1].Backup != (sup.Backup{
		Name: "shop/wal", ID: "h1", Time: noon.Add(-time.Hour), Began: noon.Add(-time.Hour), Size: 10, Copy: "a", Snapshot: "1:shop/wal",
	}) {
		t.Errorf("got %+v", got)
	}
	for i := range whole {
		if got := newCatalog(slices.Delete(slices.Clone(whole), i, i+1)).of(""); len(got) > 0 {
			t.Errorf("without %s: got %+v", whole[i].ID, got)
		}
	}
}

func TestRetention(t *testing.T) {
	hourly := func(from, to int, copyID string, names ...string) (all []snapshot) {
		for h := from; h < to; h++ {
			all = append(all, saved(h, copyID, names...)...)
		}
		return all
	}
	// Besides the newest seven, these are the last of six earlier days and of three earlier weeks.
	usual := "0 1 2 3 4 5 6 13 37 61 85 109 133 157 325 493"
	for name, c := range map[string]struct {
		snapshots []snapshot
		later     time.Duration
		want      string // the ages of the runs that stay
	}{
		"hourly backups":                    {hourly(0, 1000, "a", "shop/data"), 0, usual},
		"after a long outage":               {hourly(0, 1000, "a", "shop/data"), 10000 * time.Hour, usual},
		"a volume of the run has keep: 9h":  {hourly(0, 12, "a", "shop/data", "shop/wal"), 0, "0 1 2 3 4 5 6 7 8 9"},
		"a former copy":                     {append(hourly(0, 9, "a", "shop/data"), hourly(9, 12, "old", "shop/data")...), 0, "0 1 2 3 4 5 6 9 10 11"},
		"a volume that is now off":          {hourly(0, 9, "a", "shop/cache"), 0, "0 1 2 3 4 5 6 7 8"},
		"a deleted volume":                  {hourly(0, 9, "a", "shop/gone"), 0, "0 1 2 3 4 5 6 7 8"},
		"incomplete runs":                   {slices.Concat(saved(1, "a", "shop/data")[:1], saved(30, "a", "shop/data")[:1], saved(40, "a", "shop/data")), 0, "1 40"},
		"the snapshots of another program":  {[]snapshot{{ID: "50:other", Tags: []string{tagOwn}}}, 0, "50"},
		"another cluster's incomplete runs": {[]snapshot{{ID: "50:other", Tags: []string{tagOwn, "run=x", "time=1", "cluster=d"}}}, 0, "50"},

		"the clock jumps ahead":   {hourly(0, 12, "a", "shop/wal"), 72 * time.Hour, "0 1 2 3 4 5 6 7 8 9"},
		"and makes a backup":      {append(saved(-72, "a", "shop/wal"), hourly(0, 12, "a", "shop/wal")...), 72 * time.Hour, "-72 0 1 2 3 4 5 6 7 8"},
		"a leader that was ahead": {append(hourly(-73, -71, "a", "shop/wal"), hourly(0, 12, "a", "shop/wal")...), 0, "-73 -72 0 1 2 3 4 5 6 7 8"},

		"keep was lowered":           {tagged("keep=9h", hourly(0, 12, "a", "shop/data")), 0, "0 1 2 3 4 5 6 7 8 9"},
		"keep was raised":            {tagged("keep=1h", hourly(0, 12, "a", "shop/wal")), 0, "0 1 2 3 4 5 6 7 8 9"},
		"a removed app":              {tagged("keep=8h", hourly(0, 12, "a", "old/data")), 0, "0 1 2 3 4 5 6 7 8"},
		"a removed app of format 6":  {hourly(0, 9, "a", "old/data"), 0, "0 1 2 3 4 5 6 7 8"},
		"format 6 before a rollback": {append(tagged("keep=8h", saved(0, "a", "shop/data")), hourly(1, 12, "a", "shop/data")...), 0, "0 1 2 3 4 5 6 7 8"},
		"another cluster":            {tagged("cluster=d", hourly(0, 9, "a", "shop/data")), 0, "0 1 2 3 4 5 6 7 8"},
		"the states of a backup":     {slices.Concat(hourly(0, 10, "c", "state"), saved(10, "a", "shop/data"), hourly(11, 13, "c", "state")), 0, "0 1 2 3 4 5 6 9 10 11"},
	} {
		expired := newCatalog(c.snapshots).seenBy("c", nil).expired(map[string]target{
			"state":      {volume: fsm.Volume{Copy: "c"}},
			"old/data":   {volume: fsm.Volume{Copy: "a"}, orphaned: true},
			"shop/cache": {volume: fsm.Volume{Copy: "a"}, policy: sup.BackupPolicy{Method: sup.BackupOff}},
			"shop/data":  {volume: fsm.Volume{Copy: "a"}},
			"shop/wal":   {volume: fsm.Volume{Copy: "a"}, policy: sup.BackupPolicy{Keep: sup.Of(9 * time.Hour)}},
		}, "c", noon.Add(c.later))
		var kept []string
		for _, s := range c.snapshots {
			if age, _, _ := strings.Cut(s.ID, ":"); !slices.Contains(expired, s.ID) {
				kept = append(kept, age)
			}
		}
		if got := strings.Join(slices.Compact(kept), " "); got != c.want {
			t.Errorf("%s: kept %s, want %s", name, got, c.want)
		}
	}
}

func TestChoiceOfBackup(t *testing.T) {
	c := newCatalog(slices.Concat(
		saved(1, "empty", "shop/data"), saved(5, "a", "shop/data"), saved(9, "a", "shop/data"),
		saved(2, "moved", "shop/files"), saved(6, "empty", "shop/files"), saved(3, "empty", "shop/new"), saved(4, "c", "state"),
	))
	for _, tc := range []struct{ name, at, want string }{
		{"shop/data", "", "began empty, and the last one of the previous copy is h5"},
		{"shop/data", "h1", "h1"},
		{"shop/data", "2026-03-15T07:00:00Z", "h5"},
		{"shop/data", "2026-03-15T06:59:59Z", "h9"},
		{"shop/data", "2020-01-01T00:00:00Z", "no backup of shop/data"},
		{"shop/data", "h2", "no backup of shop/data"},
		{"shop/files", "", "h2"},
		{"shop/new", "", "h3"},
		{"state", "", "has no backup of volume state"},
	} {
		a, _, err := c.choose(tc.name, tc.at)
		if a.ID != tc.want && (err == nil || len(tc.want) < 3 || !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s at %q: got %s, %v", tc.name, tc.at, a.ID, err)
		}
	}
}

func TestBackupFromClockThatWasAheadIsNotTheNewest(t *testing.T) {
	all := saved(9, "a", "shop/data")
	for i := range all {
		all[i].Tags = append([]string{"cluster=former", "order=99"}, all[i].Tags...)
	}
	for order, hours := range []int{3, -1000, 1} {
		for _, s := range saved(hours, "a", "shop/data") {
			all = append(all, snapshot{ID: s.ID, Tags: append(s.Tags, fmt.Sprint("order=", order))})
		}
	}
	var got []string
	for _, a := range newCatalog(all).of("") {
		got = append(got, a.ID)
	}
	if want := []string{"h1", "h-1000", "h3", "h9"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Anyone with the repository's password can add snapshots.
func FuzzCatalog(f *testing.F) {
	f.Add("run=a,time=1,name=s/v,copy=c;run=a,time=1,complete,size:s/v=1")
	f.Fuzz(func(t *testing.T, text string) {
		var snapshots []snapshot
		for i, tags := range strings.Split(text, ";") {
			snapshots = append(snapshots, snapshot{ID: fmt.Sprint(i), Tags: append(strings.Split(tags, ","), tagOwn)})
		}
		c := newCatalog(snapshots)
		c.expired(nil, "c", noon)
		for _, a := range c.of("") {
			if !slices.ContainsFunc(snapshots, func(s snapshot) bool { return s.tag("run") == a.ID && slices.Contains(s.Tags, tagMarker) }) {
				t.Errorf("%+v has no marker", a)
			}
		}
	})
}
