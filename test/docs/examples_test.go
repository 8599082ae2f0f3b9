package docs

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
	"go.yaml.in/yaml/v4"
)

// generatedPages are checked by the tests that write them.
var generatedPages = []string{"config.md", "manifest.md", "metrics.md"}

// manual returns the README and the pages that are written by hand, by path.
func manual(t *testing.T) map[string]string {
	pages := map[string]string{}
	for _, pattern := range []string{"README.md", "docs/start/*.md", "docs/guides/*.md", "docs/operating/*.md", "docs/reference/*.md"} {
		paths, _ := filepath.Glob("../../" + pattern)
		if len(paths) == 0 {
			t.Fatalf("no page matches %s", pattern)
		}
		for _, path := range paths {
			if !slices.Contains(generatedPages, filepath.Base(path)) {
				pages[path] = read(t, path)
			}
		}
	}
	return pages
}

// Examples must be valid as they are written, without the changes that let them run in a test.
func TestYAMLExamplesAreValid(t *testing.T) {
	t.Parallel()
	checked := 0
	config := read(t, "../../docs/reference/config.md")
	for path, page := range manual(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			for _, block := range regexp.MustCompile("(?ms)^```yaml\n(.*?)^```").FindAllStringSubmatch(page, -1) {
				checked++
				var value any
				if err := yaml.Unmarshal([]byte(block[1]), &value); err != nil {
					t.Fatalf("%v\n%s", err, block[1])
				}
				indented := strings.ReplaceAll("\n"+block[1], "\n", "\n    ")
				switch fields, isMap := value.(map[string]any); {
				case !isMap:
					checkManifest(t, "children:"+indented)
				case fields["jobs"] != nil:
					checkWorkflow(t, block[1])
				case fields["services"] != nil, fields["x-supnode"] != nil, fields["scrape_configs"] != nil: // for Compose and Prometheus
				case fields["children"] != nil, fields["child_template"] != nil, fields["backups"] != nil:
					checkManifest(t, block[1])
				case fields["command"] != nil, fields["image"] != nil:
					checkManifest(t, "children:\n  - id: example"+indented)
				default:
					checkConfigKeys(t, config, "", fields)
				}
			}
		})
	}
	if checked == 0 {
		t.Error("found no YAML examples")
	}
}

// checkWorkflow parses the supnode commands in the steps of a workflow for GitHub Actions.
func checkWorkflow(t *testing.T, workflow string) {
	t.Helper()
	steps := regexp.MustCompile(`(?m)- run: supnode (.*)$`).FindAllStringSubmatch(workflow, -1)
	if len(steps) == 0 {
		t.Errorf("no step runs supnode:\n%s", workflow)
	}
	for _, step := range steps {
		if err := parseCommandLine(shellWord.FindAllString(step[1], -1), true); err != nil {
			t.Errorf("supnode %s: %v", step[1], err)
		}
	}
}

// checkConfigKeys looks up the keys of a part of a config file in the generated reference.
func checkConfigKeys(t *testing.T, reference, prefix string, fields map[string]any) {
	t.Helper()
	for key, value := range fields {
		row := "| `" + prefix + key + "` |"
		if !strings.Contains(reference, row) {
			t.Errorf("a config file has no key %s%s", prefix, key)
		} else if inner, ok := value.(map[string]any); ok && strings.Contains(reference, row+" block |") {
			checkConfigKeys(t, reference, prefix+key+".", inner)
		}
	}
}

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```")
	codeSpan   = regexp.MustCompile("`(supnode [^`]+)`")
	// invocation matches the words of a command up to a comment, redirection or other operator.
	invocation   = regexp.MustCompile(`(?m)(?:^|[ (])supnode((?: +(?:'[^']*'|"[^"]*"|[^\s'"|;&<>#)])+)+)(>?)`)
	substitution = regexp.MustCompile(`"\$[^"]*"`)
	shellWord    = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\S)+`)
)

// Every command and flag exists. A command in a block also has the right number of arguments.
func TestCommandLinesAreValid(t *testing.T) {
	t.Parallel()
	checked := 0
	for path, page := range manual(t) {
		for _, pattern := range []*regexp.Regexp{shellBlock, codeSpan} {
			for _, text := range pattern.FindAllStringSubmatch(page, -1) {
				if pattern == codeSpan {
					text[1] = strings.ReplaceAll(text[1], "\n", " ")
				}
				for _, m := range invocation.FindAllStringSubmatch(text[1], -1) {
					words := shellWord.FindAllString(substitution.ReplaceAllString(m[1], "1"), -1)
					if m[2] != "" {
						words = words[:len(words)-1] // the number in 2>
					}
					if err := parseCommandLine(words, pattern == shellBlock); err != nil {
						t.Errorf("%s: supnode%s: %v", path, m[1], err)
					}
					checked++
				}
			}
		}
	}
	if checked < 200 {
		t.Errorf("found only %d commands", checked)
	}
}

func parseCommandLine(words []string, complete bool) error {
	root := cli.Program{Name: "supnode"}.Command(cli.IO{})
	root.InitDefaultCompletionCmd()
	cmd, rest, err := root.Find(words)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if !complete {
		rest = append(rest, "0") // prose may end with a flag and omit its value
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	args := cmd.Flags().Args()
	if complete {
		return cmd.ValidateArgs(args)
	}
	if cmd.HasSubCommands() && len(args) > 1 {
		return fmt.Errorf("unknown command %q", args[0])
	}
	return nil
}

// uploaded matches the paths that the CLI replaces with digests.
var uploaded = regexp.MustCompile(`\b(bundle|from): \./[\w./-]+`)

func checkManifest(t *testing.T, manifest string) {
	t.Helper()
	manifest = uploaded.ReplaceAllString(manifest, `$1: "sha256:`+strings.Repeat("0", 64)+`"`)
	var spec supervisor.Spec
	f, err := yamlfile.Parse("manifest.yaml", []byte(manifest))
	if err == nil {
		err = f.Decode(&spec)
	}
	if _, invalid := spec.Prepared(); err != nil || invalid != nil {
		t.Errorf("%v %v\n%s", err, invalid, manifest)
	}
}

// The README's five commands are an excerpt of the tutorial, so TestTutorial covers them.
func TestReadmeClusterMatchesTutorial(t *testing.T) {
	t.Parallel()
	page := tutorial.text(t)
	_, section, _ := strings.Cut(read(t, "../../README.md"), "## Deploy an app in five commands")
	if manifest := first(section, "yaml"); manifest != first(page, "yaml") {
		t.Errorf("the README's manifest differs from the tutorial's:\n%s", manifest)
	}
	commands := slices.Collect(strings.Lines(first(section, "sh")))
	if len(commands) != 5 {
		t.Errorf("the README has %d commands", len(commands))
	}
	for _, command := range commands {
		var found bool
		if _, page, found = strings.Cut(page, "\n"+command); !found {
			t.Fatalf("the tutorial does not run %q next", command)
		}
	}
}
