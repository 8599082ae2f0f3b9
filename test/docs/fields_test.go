package docs

import (
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

// The manifest reference must describe every field of a command.
func TestEveryCommandFieldIsDocumented(t *testing.T) {
	t.Parallel()
	page := read(t, filepath.Join("..", "..", "docs", "reference", "manifest.md"))
	for _, of := range []reflect.Type{reflect.TypeFor[supervisor.ExecArgs](), reflect.TypeFor[supervisor.Limits](), reflect.TypeFor[supervisor.Ready](), reflect.TypeFor[supervisor.Liveness]()} {
		for i := range of.NumField() {
			f := of.Field(i)
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !regexp.MustCompile("(?m)^\\| `(\\w+\\.)?" + name + "`").MatchString(page) {
				t.Errorf("docs/reference/manifest.md does not mention %s of %s", name, of.Name())
			}
			if f.Tag.Get("doc") == "" {
				t.Errorf("%s.%s has no description", of.Name(), f.Name)
			}
		}
	}
}

// docs/reference/events.md must describe every event.
func TestEachEventIsDescribed(t *testing.T) {
	t.Parallel()
	table := read(t, "../../docs/reference/events.md")
	types := regexp.MustCompile(`EventType = "(\w+)"`).FindAllStringSubmatch(read(t, filepath.Join("..", "..", "supervisor", "views.go")), -1)
	if len(types) == 0 {
		t.Fatal("found no types of events")
	}
	for _, e := range types {
		if !regexp.MustCompile("(?m)^\\| [^|]*`" + e[1] + "`[^|]* \\| .").MatchString(table) {
			t.Errorf("docs/reference/events.md does not mention the event %s", e[1])
		}
	}
}
