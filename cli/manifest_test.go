package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/bundle"
)

// Errors from the cluster are printed in line order.
func TestManifestErrorsAreInFileOrder(t *testing.T) {
	t.Parallel()
	_, addr := fakeNode(t, map[string]string{"PUT /v1/supervisors/a?dry_run=true": `422 {"title": "Invalid", "status": 422, "code": "invalid_spec", "errors": [
		{"location": "autoshutdown", "message": "unknown field \"autoshutdown\""}, {"location": "children[0].id"},
		{"location": "children[1].idd", "message": "unknown field \"idd\""}, {"location": "strategy"}]}`})
	_, _, errs := run(t, "apply - -o json"+addr, "strategy: one\nchildren:\n- id: a/\n- idd: b\nautoshutdown: x\nname: a\n")
	var refused struct{ Errors []struct{ Line int } }
	if err := json.Unmarshal([]byte(errs), &refused); err != nil {
		t.Fatal(err, errs)
	}
	var lines []int
	for _, e := range refused.Errors {
		lines = append(lines, e.Line)
	}
	if !slices.Equal(lines, []int{1, 3, 4, 5}) {
		t.Errorf("lines %v", lines)
	}
}

func TestManifestIsNotPartOfItsBundle(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	digest := func(count string) string {
		node, addr := fakeNode(t, nil)
		run(t, "apply --dry-run "+write("shop.yaml", "{name: shop, children: [{id: web, bundle: ., command: ./web, count: "+count+"}]}")+addr, "")
		digest := regexp.MustCompile(`sha256:\w+`).FindString(strings.Join(node.asked, "\n"))
		if digest == "" {
			t.Fatalf("no bundle in %q", node.asked)
		}
		return digest
	}
	write("web", "program")
	if digest("1") != digest("2") {
		t.Error("a new count changes the bundle")
	}
	write(bundle.IgnoreFile, "!shop.yaml")
	if digest("1") == digest("2") {
		t.Error("an exception does not include the manifest")
	}
}
