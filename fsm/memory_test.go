package fsm

import (
	"reflect"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestInitialChildrenShareSpecsWithHistory(t *testing.T) {
	s := full(t, 3)
	specs := s.trees.get("pool").manifest().Children
	for i := range specs {
		if s.Child(key("pool", specs[i].ID)).Spec != &specs[i] {
			t.Errorf("%s has its own copy of its spec", specs[i].ID)
		}
	}
}

func TestRevisionIsChargedForEveryReplica(t *testing.T) {
	spec := deployment(t, `{"id": "web", "command": "/$V", "count": 100}`, "v1")
	if got, least := specSize(&spec), 100*int64(reflect.TypeFor[sup.ChildSpec]().Size()); got < least {
		t.Errorf("charged %d bytes, but the child specs alone take %d", got, least)
	}
}
