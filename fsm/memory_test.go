package fsm

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestInitialChildrenShareSpecsWithHistory(t *testing.T) {
	s := full(t, 3)
	specs := s.trees.Get("pool").manifest().Children
	for i := range specs {
		if s.Child(key("pool", specs[i].ID)).Spec != &specs[i] {
			t.Errorf("%s has its own copy of its spec", specs[i].ID)
		}
	}
}

func TestRevisionStoresReplicaSetOnce(t *testing.T) {
	const sets = `{"id": "web", "command": "/$V", "count": 100, "port": 8000}, {"id": "db", "command": "/db"},
		{"id": "shard", "count": 3, "supervisor": {"children": [{"id": "w", "command": "/w", "count": 50}]}}`
	for name, tc := range map[string]struct {
		edit func(*sup.Spec)
		runs []int
	}{
		"uniform":       {func(*sup.Spec) {}, []int{100, 1, 3, 50}},
		"gap":           {func(s *sup.Spec) { s.Children = slices.Delete(s.Children, 98, 99) }, []int{98, 1, 1, 3, 50}},
		"named replica": {func(s *sup.Spec) { s.Children[99].Names = []string{"x"} }, []int{99, 1, 1, 3, 50}},
	} {
		spec := deployment(t, sets, "v1")
		tc.edit(&spec)
		var r revision
		if r.setManifest(&spec); !slices.Equal(r.Runs, tc.runs) || r.Size > specSize(&spec)/20 {
			t.Errorf("%s: got runs %v and %d of %d bytes, want runs %v", name, r.Runs, r.Size, specSize(&spec), tc.runs)
		}
		if !reflect.DeepEqual(r.manifest(), &spec) {
			t.Errorf("%s: the manifest changed in the history", name)
		}
	}
}

// Apply expands the manifest whenever a dynamic child fails to start or stops with its subtree.
func TestExpandingRevisionAllocatesOneSlice(t *testing.T) {
	const n = 2000
	var r revision
	r.setManifest(new(deployment(t, fmt.Sprintf(`{"id": "web", "command": "/$V", "count": %d}`, n), "v1")))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.manifest()
	runtime.ReadMemStats(&after)
	if got, limit := after.TotalAlloc-before.TotalAlloc, n*5/2*uint64(reflect.TypeFor[sup.ChildSpec]().Size()); got > limit {
		t.Errorf("allocated %d bytes, want at most %d", got, limit)
	}
}
