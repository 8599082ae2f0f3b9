package agent

import (
	"cmp"
	"os"
	"regexp"
	"testing"
)

// The functions in the traces of doc.go exist in the files that it names.
func TestDocNamesFunctions(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile(`(?m)^//\t(?:(\w+)\.)?(\w+) +(\w+\.go) `).FindAllStringSubmatch(string(doc), -1)
	if len(steps) < 20 {
		t.Fatalf("only %d functions are found in doc.go", len(steps))
	}
	for _, step := range steps {
		receiver, name, file := cmp.Or(step[1], "Machine"), step[2], step[3]
		source, err := os.ReadFile(file)
		if err != nil {
			t.Error(err)
		} else if !regexp.MustCompile(`(?m)^func \(\w+ \*` + receiver + `\) ` + name + `\(`).Match(source) {
			t.Errorf("%s has no method %s.%s", file, receiver, name)
		}
	}
}
