package fsm

import (
	"bytes"
	"errors"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

var serverOptions = Options{ShareSpecs: true}

// unshareSpecs gives every child its own spec, which must not change what Apply does.
func unshareSpecs(s *State) {
	for sv := range s.supervisors.All() {
		for c := range sv.children.All() {
			c.Spec = c.ownSpec()
		}
	}
}

// A shared spec is never copied to another place without its ID.
var _ = addFeature(combinedFeature{invariant: func(g *scenario, _ Entry) func(Applied) {
	return func(Applied) {
		for held := range g.s.Capture().specs(everySpec) {
			current := held.child != nil && held.child == g.s.Child(held.child.Key) && held.spec == held.child.Spec
			for k, spec := range held.workers(sup.ListedWorkers) {
				if isShared(spec) && !(current && spec == held.spec) {
					g.Fatalf("a spec of %s has lost its ID", k)
				}
			}
		}
	}
}})

// applyActorSet applies a replica set of actors and one other child.
func applyActorSet(w *world, count int, arg string) sup.Spec {
	spec, wrong := sup.Spec{Name: "pool", Children: []sup.ChildSpec{
		{ID: "single", Behavior: "go"},
		{ID: "w", Behavior: "go", Args: sup.Args(arg), Count: &count},
	}}.Prepared()
	if wrong != nil {
		w.t.Fatalf("the manifest is invalid: %v", wrong)
	}
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
	return spec
}

func TestReplicasShareTheirSpec(t *testing.T) {
	w := newWorld(t)
	w.register("n1", "go")
	for _, step := range []struct {
		name, arg string
		count     int
	}{{"start", "v1", 3}, {"scale", "v1", 5}, {"update", "v2", 5}} {
		want := applyActorSet(w, step.count, step.arg)
		for range 2 * step.count {
			w.settle()
			w.commit(w.entryAfter(60e9, Command{Tick: &Tick{}}))
		}
		restored := copyOf(t, w.s)
		for _, s := range []*State{w.s, restored} {
			specs := map[*sup.ChildSpec]bool{}
			for c := range s.supervisors.Get("pool").children.All() {
				specs[c.Spec] = true
			}
			got, _ := s.Manifest("pool", 0)
			if changes := got.Diff(want); len(specs) != 2 || len(changes) > 0 {
				t.Errorf("after the %s, the children have %d specs, want 2; they differ from the manifest in %v", step.name, len(specs), changes)
			}
		}
		unshareSpecs(restored)
		if !bytes.Equal(snapshot(t, w.s), snapshot(t, restored)) {
			t.Errorf("after the %s, sharing changes the snapshot", step.name)
		}
	}
}

// Programs that were written against earlier releases read the ID from the spec.
func TestSpecsKeepTheirIDByDefault(t *testing.T) {
	w := newWorld(t)
	restoreByDefault := func(s *State) *State {
		restored, err := Restore(bytes.NewReader(snapshot(t, s)))
		if err != nil {
			t.Fatal(err)
		}
		return restored
	}
	w.s = restoreByDefault(w.s)
	w.register("n1", "go")
	applyActorSet(w, 3, "v1")
	for _, s := range []*State{w.s, restoreByDefault(copyOf(t, w.s))} {
		if c := s.Child(sup.Key{Supervisor: "pool", Child: "w.2"}); c.Spec.ID != "w.2" {
			t.Errorf("the spec of w.2 has the ID %q", c.Spec.ID)
		}
	}
}

func TestParallelRestoreKeepsOrderAndDetectsDamage(t *testing.T) {
	w := newWorld(t)
	w.register("n1", "go")
	applyActorSet(w, 3*maxBatchFrames, "v1")
	image := snapshot(t, w.s)
	for _, decoders := range []int{0, 1, maxDecoders} {
		o := restoreOptions{Options: serverOptions, decoders: decoders}
		if s, err := restore(bytes.NewReader(image), o); err != nil || !bytes.Equal(image, snapshot(t, s)) {
			t.Errorf("%d decoders did not restore the same state: %v", decoders, err)
		}
		for at := len(image) - 1; at > 100; at -= len(image) / 4 {
			flipped := bytes.Clone(image)
			flipped[at] ^= 0xff
			for _, damaged := range [][]byte{flipped, image[:at]} {
				if _, err := restore(bytes.NewReader(damaged), o); !errors.Is(err, ErrCorrupt) {
					t.Errorf("%d decoders, damage at %d of %d bytes: got %v, want ErrCorrupt", decoders, at, len(damaged), err)
				}
			}
		}
	}
}
