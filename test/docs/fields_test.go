package docs

import (
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

// The page about commands tells of every field that a command has.
func TestEveryCommandFieldIsDocumented(t *testing.T) {
	t.Parallel()
	page := read(t, filepath.Join("..", "..", "docs", "exec.md"))
	for _, of := range []reflect.Type{reflect.TypeFor[supervisor.ExecArgs](), reflect.TypeFor[supervisor.Limits](), reflect.TypeFor[supervisor.Ready](), reflect.TypeFor[supervisor.Liveness]()} {
		for i := range of.NumField() {
			f := of.Field(i)
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !strings.Contains(page, "`"+name+"`") && !strings.Contains(page, `{"`+name+`": `) {
				t.Errorf("docs/exec.md says nothing of %s of %s", name, of.Name())
			}
			if f.Tag.Get("doc") == "" {
				t.Errorf("%s.%s has no words", of.Name(), f.Name)
			}
		}
	}
}

// The rules of supervision say what each event means.
func TestEachEventIsDescribed(t *testing.T) {
	t.Parallel()
	_, table, ok := strings.Cut(read(t, filepath.Join("..", "..", "docs", "supervision.md")), "\n## Events\n")
	table, _, _ = strings.Cut(table, "\n## ")
	types := regexp.MustCompile(`EventType = "(\w+)"`).FindAllStringSubmatch(read(t, filepath.Join("..", "..", "supervisor", "views.go")), -1)
	if !ok || len(types) == 0 {
		t.Fatalf("a table: %t, events: %v", ok, types)
	}
	for _, e := range types {
		if !regexp.MustCompile("(?m)^\\| [^|]*`" + e[1] + "`[^|]* \\| .").MatchString(table) {
			t.Errorf("docs/supervision.md says nothing of the event %s", e[1])
		}
	}
}
