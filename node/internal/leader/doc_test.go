package leader

import (
	"cmp"
	"os"
	"regexp"
	"testing"
)

// The functions in the trace of doc.go exist in the files that it names, here or in package fsm.
func TestDocNamesFunctions(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile(`(?m)^//\t(?:(\w+)\.)?(\w+) +(\w+\.go) `).FindAllStringSubmatch(string(doc), -1)
	if len(steps) < 20 {
		t.Fatalf("only %d functions are found in doc.go", len(steps))
	}
	declares := func(file, receiver, name string) bool {
		source, _ := os.ReadFile(file) // it exists in only one of the packages
		return regexp.MustCompile(`(?m)^func \(\w+ \*` + receiver + `\) ` + name + `\(`).Match(source)
	}
	for _, step := range steps {
		receiver, name, file := cmp.Or(step[1], "Machine"), step[2], step[3]
		if !declares(file, receiver, name) && !declares("../../../fsm/"+file, "txn", name) {
			t.Errorf("%s has no method %s", file, name)
		}
	}
}
