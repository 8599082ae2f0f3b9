package admin

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

// editorSchema returns a function that validates decoded YAML as an editor would.
func editorSchema(t *testing.T) func(manifest any) error {
	t.Helper()
	text, err := manifestSchema()
	if err != nil {
		t.Fatal(err)
	}
	const id = "urn:supnode:manifest" // the library loses a relative name if the working directory has a space
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	compiler := jsonschema.NewCompiler()
	if err == nil {
		err = compiler.AddResource(id, doc)
	}
	if err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile(id)
	if err != nil {
		t.Fatal(err)
	}
	return func(manifest any) error {
		text, err := json.Marshal(manifest)
		if err == nil {
			manifest, err = jsonschema.UnmarshalJSON(bytes.NewReader(text))
		}
		if err != nil {
			return err
		}
		return schema.Validate(manifest)
	}
}

// manifestsIn returns the manifests in the documents of a YAML file, including those of a config file.
func manifestsIn(text string) (all []any) {
	for in := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc map[string]any
		if in.Decode(&doc) != nil { // the end, or not YAML
			return all
		}
		if doc["children"] != nil || doc["child_template"] != nil {
			all = append(all, doc)
		}
		embedded, _ := doc["supervisors"].([]any)
		all = append(all, embedded...)
	}
}

var yamlInMarkdown = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```|<< ?'?END'?\n(.*?)^END$")

func TestSchemaAcceptsEveryManifestInTheRepository(t *testing.T) {
	t.Parallel()
	validate, found := editorSchema(t), map[string]int{}
	for _, pattern := range []string{"*.md", "docs/*/*.md", "examples/*/*.md", "examples/*/*.yaml", "examples/*/*/*.yaml"} {
		files, _ := filepath.Glob(filepath.Join("..", pattern))
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			manifests := manifestsIn(string(text))
			for _, block := range yamlInMarkdown.FindAllStringSubmatch(string(text), -1) {
				manifests = append(manifests, manifestsIn(block[1]+block[2])...)
			}
			for _, m := range manifests {
				found[filepath.Ext(file)]++
				if err := validate(m); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
	}
	if found[".md"] < 15 || found[".yaml"] < 1 {
		t.Errorf("found only these manifests: %v", found)
	}
}

func TestSchemaAgreesWithTheServer(t *testing.T) {
	t.Parallel()
	validate := editorSchema(t)
	for text, valid := range map[string]bool{
		manifestWithEverything: true,
		"{x-common: &c {dir: /}, children: [{<<: *c, id: a, command: /a}]}":       true,
		"{common: {dir: /}, children: []}":                                        false,
		"children: [{id: a, command: /a, env: {N: 1}, env_file: /e, user: 1000}]": true,
		"children: [{id: a, command: [/a, -v]}]":                                  false,
		"children: [{id: a, command: /a, env: [A=b]}]":                            false,
		"children: [{id: a, command: /a, ready: {tpc: 'a:1'}}]":                   false,
		"children: [{id: a, supervisor: {x-common: 1}}]":                          false,
		"children: [{id: a, command: /a, replicas: 2}]":                           false,
	} {
		if err := validate(manifestsIn(text)[0]); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEveryFieldOfAChildHasAType(t *testing.T) {
	t.Parallel()
	var document struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]map[string]any }
		}
	}
	if err := json.Unmarshal(newTestAPI(t).ask(http.MethodGet, "/openapi.json", "").Body.Bytes(), &document); err != nil {
		t.Fatal(err)
	}
	fields := document.Components.Schemas["ChildSpec"].Properties
	if fields["command"]["type"] != "string" || fields["env"]["type"] != "object" {
		t.Errorf("command is %v and env is %v", fields["command"], fields["env"])
	}
	for name, s := range fields {
		if s["type"] == nil && s["$ref"] == nil && s["oneOf"] == nil {
			t.Errorf("%s has no type: %v", name, s)
		}
	}
}
