package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{invariant: revisionsNameTheirAuthors})

// revisionsNameTheirAuthors checks that the author of a new revision has submitted its manifest, however
// long the apply was queued. Requests without a key have the author "".
func revisionsNameTheirAuthors(g *scenario, e Entry) func(Applied) {
	logged, err := Encode(e, g.s.version) // it omits the fields of later versions
	if err != nil {
		g.Fatal(err)
	}
	for _, c := range mustDecode(g, logged).Commands {
		by := ""
		if c.Request != nil {
			by = c.Request.By
		}
		switch {
		case c.StartSupervisor != nil:
			g.submitted[by] = append(g.submitted[by], &c.StartSupervisor.Spec)
		case c.ApplyManifest != nil:
			g.submitted[by] = append(g.submitted[by], &c.ApplyManifest.Spec)
		case c.Rollback != nil: // the manifest comes from the state
			g.submitted[by] = append(g.submitted[by], nil)
		}
	}
	return func(Applied) {
		t := g.s.trees.Get(appName)
		for i := 0; t != nil && i < len(t.Revisions); i++ {
			r := t.Revisions[i]
			if r.Index != g.s.index || r.By == "" && g.firstVersion < fullyJudgedVersion {
				continue // Not judged: an apply that was queued in a format without authors.
			}
			if !slices.ContainsFunc(g.submitted[r.By], func(spec *sup.Spec) bool {
				// The first revision may be reconstructed from the children (S12a).
				return spec == nil || r.Number == 1 || len(g.s.expanded(spec).Diff(*g.s.expanded(r.manifest()))) == 0
			}) {
				g.Fatalf("revision %d has the author %q, who did not submit it", r.Number, r.By)
			}
		}
	}
}
