package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestRestoreNoticesChangedCopies(t *testing.T) {
	type copies = []sup.VolumeCopy
	bound := sup.VolumeCopy{ID: "a", Node: "n2", State: sup.CopyActive}
	others := copies{{ID: "old", Node: "n1", State: sup.CopyRetired}, {ID: "new", Node: "n1", State: sup.CopyStaged}}
	start := func(w world) { w.bind("shop/data", "n2", "a") } // a start changes the version too
	for title, c := range map[string]struct {
		before, after copies
		down          bool // at first
		change        func(world)
		says          string
	}{
		"the host stays lost":        {after: others},
		"the host returns":           {after: copies{bound}, says: "copy a on n2 is usable again"},
		"it serves and leaves again": {change: start, says: "a child has started"},
		"another copy appears":       {after: copies{{ID: "b", Node: "n1", State: sup.CopyActive}}, says: "copy b on n1"},
		"the child restarts":         {before: copies{bound}, after: copies{bound}, change: start},
		"the volume is moved": {
			before: copies{bound}, change: func(w world) { w.bind("shop/data", "n1", "b") }, says: "bound to another copy",
		},
		"the host is lost": {before: copies{bound}, says: "node n2, which has its copy a, is down", change: func(w world) {
			w.do(fsm.Command{NodeDown: &fsm.NodeDown{Node: "n2", Session: w.Node("n2").Session}})
		}},
		"the host is slow to answer": {before: copies{bound}},
		"the host returns, but does not answer": {down: true, says: "is up again", change: func(w world) {
			w.do(fsm.Command{Register: &fsm.Register{Node: "n2", ID: "id2", Addr: "127.0.0.1:7102", Level: format.Version, Replaces: w.Node("n2").Session}})
		}},
	} {
		w := newWorld(t, "db data")
		w.do(fsm.Command{Register: &fsm.Register{Node: "n2", ID: "id2", Addr: "127.0.0.1:7102", Level: format.Version}})
		w.bind("shop/data", "n2", "a")
		if c.down {
			w.do(fsm.Command{NodeDown: &fsm.NodeDown{Node: "n2", Session: w.Node("n2").Session}})
		}
		plan := func(held copies) *planner {
			p := &planner{
				request: sup.RestoreRequest{Volume: "shop/data", Node: "n1"}, catalog: newCatalog(saved(1, "a", "shop/data")),
				volumes: []sup.VolumeInfo{{Supervisor: "shop", Name: "data", Copies: held}},
			}
			expect.NoError(t, p.plan(w.State))
			return p
		}
		confirmed := plan(c.before)
		if c.change != nil {
			c.change(w)
		}
		now := plan(c.after)
		err := confirmed.checkCopies(w.State, now.volumes)
		if (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: got %v", title, err)
		}
		if changed := c.says != "" || len(c.before) > len(c.after); (now.ID != confirmed.ID) != changed {
			t.Errorf("%s: the IDs of the plans are %s and %s", title, confirmed.ID, now.ID)
		}
	}
}
