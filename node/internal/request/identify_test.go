package request

import (
	"bytes"
	"crypto/sha256"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/rpc"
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

func TestRoutedChildHashesAsInVersion7(t *testing.T) {
	web := sup.ChildSpec{ID: "web", Behavior: sup.ExecBehavior, Route: &sup.Route{Hosts: []string{"shop.test"}}}
	spec := sup.Spec{Name: "shop", Compose: true, Intensity: new(sup.DefaultIntensity), Children: []sup.ChildSpec{web}}
	spec = spec.WithDefaults() // Compose needs version 6
	cmd := fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
	r, err := Identify(cmd, "key")
	if err != nil {
		t.Fatal(err)
	}
	spec.Children[0].ExplicitRouted, spec.Children[0].Implied = 0, nil
	encoded, err := rpc.Encode(cmd)
	if err != nil {
		t.Fatal(err)
	}
	if earlier := sha256.Sum256(encoded); !bytes.Equal(r.Hash, earlier[:]) {
		t.Error("a retry of a request that version 7 has recorded would be refused")
	}
}

func TestStopHashesAsInVersion7(t *testing.T) {
	hash := func(keepData bool) []byte {
		r, err := Identify(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "shop/carts", KeepData: keepData}}, "key")
		if err != nil {
			t.Fatal(err)
		}
		return r.Hash
	}
	if !bytes.Equal(hash(true), hash(false)) {
		t.Error("a retry of a Handle.Stop that version 7 has recorded would be refused")
	}
}
