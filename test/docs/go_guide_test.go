package docs

import (
	"regexp"
	"strings"
	"testing"
)

// The test of examples/counter runs the program.
func TestGoGuideOpensWithTheCounter(t *testing.T) {
	program := first(read(t, "../../docs/guides/go-api.md"), "go")
	if program == "" || !strings.Contains(read(t, "../../examples/counter/main.go"), program) {
		t.Fatalf("the guide's program differs from examples/counter:\n%s", program)
	}
	_, body, _ := strings.Cut(strings.TrimSpace(program), "\n)\n\n") // after the imports
	body = regexp.MustCompile(`\tif err != nil \{\n.*\n\t\}\n`).ReplaceAllString(body, "")
	if lines := strings.Count(body, "\n") + 1; lines > 20 || !strings.Contains(body, "func main()") {
		t.Errorf("the program has %d lines without its imports and error checks:\n%s", lines, body)
	}
}
