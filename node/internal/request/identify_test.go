package request

import (
	"bytes"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestCountHashesAsInEarlierReleases(t *testing.T) {
	hash := func(c sup.ChildSpec) []byte {
		c.Behavior = "worker"
		cmd, err := Prepare(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: sup.Spec{Name: "app", Children: []sup.ChildSpec{c}}}})
		if err != nil {
			t.Fatal(err)
		}
		r, err := Identify(cmd, "key")
		if err != nil {
			t.Fatal(err)
		}
		return r.Hash
	}
	expanded := hash(sup.ChildSpec{ID: "web.1"})
	if !bytes.Equal(hash(sup.ChildSpec{ID: "web", Count: new(1)}), expanded) {
		t.Error("set membership changes the hash")
	}
	if bytes.Equal(hash(sup.ChildSpec{ID: "web", Count: new(1), Update: &sup.Update{MinHealthyTime: 1e9}}), expanded) {
		t.Error("update does not change the hash")
	}
}
