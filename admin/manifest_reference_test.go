package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/docs/reference"
	"github.com/supnode/supnode/test/expect"
)

// childTopics groups the fields of a child. Those that no topic lists appear under the last one.
var childTopics = []struct{ title, guide, fields string }{
	{"Identity and replicas", "[Deployments](../guides/deployments.md)", "id count per_node names"},
	{"Program and environment", "[Commands](../guides/exec.md)", "command args dir env env_file user group umask stdin_open log attach terminal replaces one_off"},
	{"Go behaviors and sub-supervisors", "[Go API](../guides/go-api.md) and [Supervision trees](../guides/placement.md#restart-related-children-together)", "behavior supervisor"},
	{"Bundles, files and secrets", "[Bundles](../guides/exec.md#deliver-a-program), [Files](../guides/exec.md#deliver-configuration-files) and [Secrets](../guides/secrets.md)", "bundle writable secrets env_secret arg_secrets files mounts_only"},
	{"Containers", "[Containers](../guides/containers.md)", "image pull_secret container_port volumes " +
		"shared_paths scratch network networks dns init hostname shm_size tmpfs tty read_only no_new_privileges"},
	{"Ports and routes", "[Published ports](../guides/names.md#publish-a-port) and [HTTPS](../guides/https.md)", "port publish labels route aliases"},
	{"Health checks", "[Health checks](../guides/health.md)", "init_timeout ready liveness watchdog"},
	{"Restarts and stops", "[Supervision rules](../internals/supervision.md)", "restart normal_exit backoff max_retries significant shutdown_timeout stop_signal stop_signal_to"},
	{"Order and rollouts", "[Deployments](../guides/deployments.md)", "after update"},
	{"Placement and resources", "[Supervision rules](../internals/supervision.md)", "selector require max_per_node reserve limits on_disconnect replace_after"},
	{"Schedules", "[Scheduled jobs](../guides/schedules.md)", "schedule"},
	{"Other fields", "", ""},
}

// docs/reference/manifest.md is generated from the schema of a manifest.
func TestManifestReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	text, err := manifestSchema()
	var r manifestReference
	if err != nil || json.Unmarshal(text, &r) != nil {
		t.Fatalf("%v: %s", err, text)
	}
	r.page.WriteString(strings.ReplaceAll(manifestIntro, "´", "`"))
	r.section(t, "Supervisor", "[Supervision rules](../internals/supervision.md)", r.Definitions["Manifest"].Properties, jsonNames(reflect.TypeFor[sup.Spec]()))
	rest := r.Definitions["ChildSpec"].Properties
	for _, topic := range childTopics {
		names := strings.Fields(topic.fields)
		if len(names) == 0 {
			names = slices.Sorted(maps.Keys(rest))
		}
		r.section(t, topic.title, topic.guide, rest, names)
		for _, name := range names {
			delete(rest, name)
		}
	}
	expect.File(t, filepath.Join("..", "docs", "reference", "manifest.md"), r.page.String())
}

func jsonNames(t reflect.Type) (names []string) {
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "-" && name != "" {
			names = append(names, name)
		}
	}
	return names
}

type manifestReference struct {
	Definitions map[string]*reference.Schema
	page        strings.Builder
}

func (r *manifestReference) section(t *testing.T, title, guide string, fields map[string]*reference.Schema, names []string) {
	if len(names) == 0 {
		return
	}
	fmt.Fprintf(&r.page, "\n## %s\n\n", title)
	if guide != "" {
		fmt.Fprintf(&r.page, "See %s.\n\n", guide)
	}
	r.page.WriteString("| Field | Type | Default | Description |\n|---|---|---|---|\n")
	for _, name := range names {
		r.row(t, name, fields[name])
	}
}

var (
	statedDefault = regexp.MustCompile(` ?Default: (.*?)\.( |$)`)
	markedDefault = regexp.MustCompile(`(\w+) \(the default\)`)
	typeLink      = regexp.MustCompile(`\[(\w+)\]\(#\w+\)`)
)

// row describes a field, followed by the fields of its value.
func (r *manifestReference) row(t *testing.T, path string, s *reference.Schema) {
	if s == nil || s.Description == "" {
		t.Fatalf("the field %s does not exist or has no doc tag", path)
	}
	text, fallback := strings.TrimSuffix(s.Description, " Not valid together with behavior."), ""
	text, _, _ = strings.Cut(text, " As a flag: ")
	if m := statedDefault.FindStringSubmatch(text); m != nil {
		text, fallback = strings.Replace(text, m[0], m[2], 1), m[1]
	} else if m := markedDefault.FindStringSubmatch(text); m != nil {
		text, fallback = strings.Replace(text, m[0], m[1], 1), m[1]
	}
	object, below := r.object(s)
	kind := strings.NewReplacer("[Manifest](#manifest)", "manifest", "[ChildSpec](#childspec)", "child", "string or number or boolean", "text").Replace(s.Name())
	kind = strings.ReplaceAll(typeLink.ReplaceAllString(kind, "mapping"), "object", "mapping")
	text = typeLink.ReplaceAllString(text, "$1")
	fmt.Fprintf(&r.page, "| `%s` | %s | %s | %s |\n", path, kind, fallback, strings.ReplaceAll(text, "|", `\|`))
	if object != nil {
		for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
			r.row(t, path+below+name, object.Properties[name])
		}
	}
}

// object returns the named type that a value is or contains, and the path to that type's fields.
// Manifests and children have sections of their own.
func (r *manifestReference) object(s *reference.Schema) (object *reference.Schema, below string) {
	if s == nil {
		return nil, ""
	}
	if name := filepath.Base(s.Ref); s.Ref != "" && name != "Manifest" && name != "ChildSpec" {
		return r.Definitions[name], "."
	}
	if values, _ := s.Additional.(map[string]any); values["$ref"] != nil {
		return r.Definitions[filepath.Base(fmt.Sprint(values["$ref"]))], ".NAME."
	}
	for _, form := range append(slices.Clone(s.OneOf), s.Items) {
		if object, below = r.object(form); object != nil {
			break
		}
	}
	return object, below
}

const manifestIntro = `# Manifest reference

This page is generated from the [schema of a manifest](../manifest.schema.json). A manifest describes one
supervisor and its children, in YAML or JSON. ´supnode validate FILE´ checks one without a cluster.

´´´yaml
name: shop
children:
  - id: web
    count: 2
    command: /opt/shop/web
    port: 8000
    ready: {http: "http://127.0.0.1:${PORT}/healthz"}
´´´

The first section lists the fields of the supervisor, and the others those of a child. A child has
´command´ or ´image´ to run a program, ´behavior´ to run Go code, or ´supervisor´ to nest another manifest.
A duration is written as ´500ms´ or ´1m30s´, and a size as ´512MiB´. Text may be a number or a boolean
without quotes. Keys at the top level that begin with ´x-´ are ignored, so that they can hold YAML anchors.
`
