package fsm

import "testing"

func TestInitialChildrenShareSpecsWithHistory(t *testing.T) {
	s := full(t, 3)
	specs := s.trees.get("pool").manifest().Children
	for i := range specs {
		if s.Child(key("pool", specs[i].ID)).Spec != &specs[i] {
			t.Errorf("%s has its own copy of its spec", specs[i].ID)
		}
	}
}
