package admin

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/api/eventpath"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// The server skips the events of other apps without decoding them, so the names here contain each other.
func TestPagesOfAPathHoldAllItsEvents(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	f, _ := startReal(t, 1, func(cfg *node.Config) { cfg.Behaviors = tills() })
	f.untilReady()
	random := rand.New(rand.NewPCG(machine.FirstSeed(), 0))
	apps, children := []string{"shop", "shop-2", "hop", "n1"}, []string{"shop", "till"}
	var paths []string
	for _, app := range apps {
		f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", fmt.Sprintf(`{"name": %q, "children": [
			{"id": "shop", "behavior": "till"}, {"id": "till", "behavior": "till"},
			{"id": "sub", "supervisor": {"children": [{"id": "hop", "behavior": "till"}]}}]}`, app))
		paths = append(paths, app, app+"/shop", app+"/sub", app+"/sub/hop")
	}
	for range 20 {
		app, child := apps[random.IntN(len(apps))], children[random.IntN(len(children))]
		f.must(http.StatusOK, http.MethodPost, "/v1/supervisors/"+app+"/children/"+child+"/restart", "")
	}
	page := func(query string) (list eventList) {
		expect.NoError(t, json.Unmarshal(f.ask(http.MethodGet, "/v1/events?"+query, "").Body.Bytes(), &list))
		return list
	}
	idsOf := func(events []sup.Event, path string) (ids []uint64) {
		for _, e := range events {
			if eventpath.Matches(e, path) {
				ids = append(ids, e.ID)
			}
		}
		return ids
	}
	all := page("")
	for _, path := range paths {
		var got []sup.Event
		for since := uint64(0); since < all.LastID; {
			list := page(fmt.Sprintf("path=%s&since=%d&limit=%d", path, since, 1+random.IntN(9)))
			if list.Next <= since {
				t.Fatalf("%s: the page after %d leads to %d", path, since, list.Next)
			}
			got, since = append(got, list.Events...), list.Next
		}
		if got, want := idsOf(got, ""), idsOf(all.Events, path); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: the pages hold the events %v, want %v", path, got, want)
		}
	}
}
