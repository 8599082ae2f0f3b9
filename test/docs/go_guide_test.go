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

// The tests in that file run the code.
func TestGoGuideQuotesItsMessageExamples(t *testing.T) {
	source := read(t, "../../node/internal/clustertest/api_messages_retry_test.go")
	quoted := 0
	for _, block := range codeBlock.FindAllStringSubmatch(read(t, "../../docs/guides/go-api.md"), -1) {
		if !regexp.MustCompile(`Payment|gateway`).MatchString(block[2]) {
			continue
		}
		quoted++
		for line := range strings.Lines(block[2]) {
			if !strings.Contains(source, strings.TrimSpace(line)) {
				t.Errorf("the test lacks this line of the guide: %s", line)
			}
		}
	}
	if quoted != 4 {
		t.Errorf("found %d examples of retries and sockets in the guide, want 4", quoted)
	}
}

// The tests of examples/jobs run the code.
func TestFunctionsGuideQuotesItsExample(t *testing.T) {
	unindented := strings.NewReplacer("\t", "").Replace
	var source string
	for _, file := range []string{"main.go", "functions.go", "releases.go", "main_test.go"} {
		source += unindented(read(t, "../../examples/jobs/"+file))
	}
	blocks := codeBlock.FindAllStringSubmatch(read(t, "../../docs/guides/functions.md"), -1)
	for text, test := range otherExamples["functions.md"] {
		if block := blocks[blockWith(t, blocks, text)][2]; test == t.Name() && !strings.Contains(source, unindented(block)) {
			t.Errorf("examples/jobs lacks:\n%s", block)
		}
	}
}
