package guardian

import (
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
	named := regexp.MustCompile(`(?m)^//\t(\w+) +(\w+\.go) `).FindAllSubmatch(doc, -1)
	if len(named) < 25 {
		t.Fatalf("only %d functions are found in doc.go", len(named))
	}
	for _, n := range named {
		file, err := os.ReadFile(string(n[2]))
		if err != nil {
			t.Error(err)
		} else if !regexp.MustCompile(`(?m)^func \(.*?\) ` + string(n[1]) + `\(`).Match(file) {
			t.Errorf("%s has no function %s", n[2], n[1])
		}
	}
}
