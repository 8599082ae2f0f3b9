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

func TestRestoreChoosesTheRightDataOrSaysWhy(t *testing.T) {
	const name, eleven = "shop/data", "2026-03-15T11:00:00Z"
	by := func(cluster string, hours int) []snapshot {
		return tagged("cluster="+cluster, saved(hours, cluster, name))
	}
	slow, legacy := tagged(fmt.Sprint("until=", noon.Add(-time.Hour).UnixMilli()+1), by("c", 2)), by("c", 2)
	legacy[1].Time = noon
	for title, c := range map[string]struct {
		snapshots      []snapshot
		at, incomplete string
		stopped        bool
		chosen, says   string
	}{
		"a backup that ended later":     {snapshots: append(slow, by("c", 3)...), at: eleven, chosen: "h3", says: "--at h2"},
		"one of format 6 that did":      {snapshots: append(legacy, by("c", 3)...), at: eleven, chosen: "h3", says: "--at h2"},
		"an unreadable snapshot":        {snapshots: by("c", 2), incomplete: "unreadable", says: "with --at ID"},
		"one with a time":               {snapshots: by("c", 2), incomplete: "unreadable", at: eleven, says: "with --at ID"},
		"one with an ID":                {snapshots: by("c", 2), incomplete: "unreadable", at: "h2", chosen: "h2", says: "unreadable"},
		"an ancestor that still writes": {snapshots: append(by("parent", 1), by("c", 2)...), chosen: "h2"},
		"an ancestor and a stranger":    {snapshots: append(by("other", 1), by("parent", 2)...), chosen: "h2", says: "--at h1"},
		"a stranger that came later":    {snapshots: append(by("other", 1), saved(2, "empty", name)...), chosen: "h2", says: "--at h1"},
		"a take-over":                   {snapshots: by("other", 1), chosen: "h1", says: "made by another cluster"},
		"an empty start after one":      {snapshots: append(by("other", 2), saved(1, "empty", name)...), says: "began empty"},
		"an SQL dump":                   {snapshots: tagged(tagMismatch, by("c", 1)), says: "supnode stop shop/db"},
		"one for a stopped child":       {snapshots: tagged(tagMismatch, by("c", 1)), stopped: true, chosen: "h1", says: "does not match"},
	} {
		w := newWorld(t, "db data")
		if c.stopped {
			w.do(fsm.Command{StopChild: &fsm.StopChild{Key: keyOf("shop/db")}})
		}
		p := &planner{
			request: sup.RestoreRequest{Volume: name, At: c.at, Node: "n1"},
			catalog: newCatalog(c.snapshots).seenBy("c", []string{"parent"}), incomplete: c.incomplete,
		}
		err := p.plan(w.State)
		chosen, said := "", fmt.Sprint(err)
		if err == nil {
			chosen, said = p.Volumes[0].Backup.ID, strings.Join(p.Warnings, "; ")
		}
		if chosen != c.chosen || !strings.Contains(said, c.says) || c.says == "" && said != "" {
			t.Errorf("%s: chose %q and said %q", title, chosen, said)
		}
	}
}

func TestManifestTellsWhereTheDatabaseIs(t *testing.T) {
	for _, c := range []struct{ mounts, pgdata, want string }{
		{"data", "${VOLUME:data}/pg", "pg/PG_VERSION"},
		{"data:/srv", "/srv/", "PG_VERSION"},
		{"data:/srv", "/srv2", ""},
		{"data:/srv", "", ""},
		{"inner:/srv/pg data:/srv", "/srv/pg/17", ""},
	} {
		args := sup.ExecArgs{Command: "run", Volumes: strings.Fields(c.mounts), Env: map[string]string{"PGDATA": c.pgdata}}
		if strings.Contains(c.mounts, ":") {
			args.Image = "postgres:17"
		}
		spec := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "db", Behavior: sup.ExecBehavior, Args: sup.Args(args)}}}
		w := newWorld(t)
		w.do(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}})
		if got := declaredDatabases(w.State, keyOf("app/data")); !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
