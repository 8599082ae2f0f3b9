package fsm

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// Each stopping subtree looks up its dynamic children, so visiting the whole tree would be quadratic.
func TestLookupOfDynamicChildSkipsOtherSubtrees(t *testing.T) {
	cost := func(workers int) uint64 {
		spec := deployment(t, fmt.Sprintf(`{"id": "shard", "count": 1000, "supervisor":
			{"children": [{"id": "w", "command": "/$V", "count": %d}]}}`, workers), "v1")
		s, tr := New(), &tree{treeHeader: treeHeader{Name: "app"}}
		s.begin().addRevision(tr, &spec)
		ordered.Add(&s.supervisors, newSupervisor(&Supervisor{Name: "app", Spec: &spec}))
		sv := newSupervisor(&Supervisor{Name: "app/shard.1000", Spec: &sup.Spec{}})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if declared := s.declaredBy(tr, sv); declared(key(sv.record.Name, "extra")) || !declared(key(sv.record.Name, "w.2")) {
			t.Error("want w.2 to be declared, but not extra")
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := cost(2), cost(50); large > 2*small {
		t.Errorf("allocated %d bytes with 2 workers per shard and %d with 50", small, large)
	}
}
