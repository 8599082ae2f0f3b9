package supervisor_test

import (
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// Apply reads the secrets and bundles of such a subtree, so replicas that ignore a field would diverge.
func TestSubtreeWithoutReplicasNeedsTheVersionOfItsFields(t *testing.T) {
	for fields, want := range map[string]int{
		`"command": "/bin/true"`:                                  1,
		`"image": "web", "pull_secret": "registry"`:               4,
		`"image": "web", "count": 0`:                              4,
		`"command": "/bin/true", "files": {"a": {"secret": "s"}}`: 4,
	} {
		var s sup.Spec
		text := `{"name": "shop", "restart_intensity": {}, "children": [{"id": "a", "count": 0, "supervisor": {"children": [{"id": "b", ` + fields + `}]}}]}`
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		s, wrong := s.Prepared()
		if got, place := format.Needs(s); got != want || len(wrong) > 0 {
			t.Errorf("%s: needs version %d at %q, want %d; errors: %v", fields, got, place, want, wrong)
		}
	}
}
