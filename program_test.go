package supnode_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/supnode/supnode"
)

// go doc does not show the fields of an alias, so its comment must list them.
func TestProgramDocListsAllFields(t *testing.T) {
	text, err := os.ReadFile("supnode.go")
	if err != nil {
		t.Fatal(err)
	}
	for f := range reflect.TypeFor[supnode.Program]().Fields() {
		if !strings.Contains(string(text), "//	"+f.Name+" ") {
			t.Errorf("field %s is missing", f.Name)
		}
	}
}
