package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// timed returns a backup whose beginning and end are given in milliseconds after noon.
func timed(id int, name string, began, ended int64) []snapshot {
	all := tagged(fmt.Sprint("time=", noon.UnixMilli()+began), saved(id, "a", name))
	return tagged(fmt.Sprint("until=", noon.UnixMilli()+ended), all)
}

func TestTimeSelectsBackup(t *testing.T) {
	const name = "shop/data"
	c := newCatalog(slices.Concat(
		timed(1, name, 300, 700), timed(2, name, 10_300, 12_300), timed(3, name, 20_300, 22_400),
		timed(4, name, 23_200, 23_400), timed(5, name, 30_100, 30_200), timed(6, name, 30_700, 30_800), timed(7, name, 40_000, 50_000),
	))
	for title, tc := range map[string]struct{ second, chosen, refused string }{
		"last, from backups list":                  {second: "20.300123456", chosen: "h3"},
		"began, from backups history":              {second: "20.3", chosen: "h3"},
		"time, from backups history":               {second: "22.4", chosen: "h3"},
		"the time that the CLI prints":             {second: "13", chosen: "h2"},
		"a time during a backup":                   {second: "21", chosen: "h2"},
		"just before a backup":                     {second: "20.299", chosen: "h2"},
		"the second of the first backup":           {second: "00", chosen: "h1"},
		"the second of a quick backup":             {second: "10", chosen: "h2"},
		"the second of a slow backup":              {second: "20", refused: "h3 h2"},
		"that of one which began on the second":    {second: "40", refused: "h7 h6"},
		"a second that is also another's end time": {second: "23", refused: "h4 h3"},
		"the second of two backups":                {second: "30", refused: "h6 h5 h4"},
	} {
		a, _, err := c.choose(name, "2026-03-15T12:00:"+tc.second+"Z")
		if a.ID != tc.chosen {
			t.Errorf("%s: got %q, %v", title, a.ID, err)
		}
		for id := range strings.FieldsSeq(tc.refused) {
			if !strings.Contains(fmt.Sprint(err), id+" has writes until") {
				t.Errorf("%s: %v does not name %s", title, err, id)
			}
		}
	}
}

func TestOtherVolumesFollowTheEndOfTheNamedBackup(t *testing.T) {
	c := newCatalog(slices.Concat(
		timed(1, "shop/a", 0, 100), timed(2, "shop/b", 200, 300), timed(3, "shop/b", 10_100, 10_200),
		timed(4, "shop/a", 10_300, 10_400), timed(5, "shop/b", 10_500, 10_600), timed(6, "shop/b", 20_100, 20_200),
	))
	for after, want := range map[time.Duration]string{10_300_001 * time.Microsecond: "h4 h3", 10 * time.Second: "h4 h3", 20 * time.Second: "h4 h5"} {
		p := &planner{request: sup.RestoreRequest{Volume: "shop/a", At: noon.Add(after).Format(time.RFC3339Nano), Node: "n1"}, catalog: c}
		if err := p.plan(newWorld(t, "db a b").State); err != nil {
			t.Fatal(err)
		}
		if got := p.Volumes[0].Backup.ID + " " + p.Volumes[1].Backup.ID; got != want || strings.Contains(fmt.Sprint(p.Warnings), "h4") {
			t.Errorf("at %s: got %s and %q, want %s", p.request.At, got, p.Warnings, want)
		}
	}
}
