package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
)

func yamlToJSON(t *testing.T, text string) string {
	t.Helper()
	f, err := yamlfile.Parse("manifest", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return string(f.JSON())
}

// dryRun returns the validation errors and the warnings of a manifest.
func (f *testAPI) dryRun(manifest string) (errors []sup.FieldError, warnings []string) {
	f.t.Helper()
	var answer struct {
		Errors   []sup.FieldError
		Warnings []string
	}
	w := f.ask(http.MethodPut, "/v1/supervisors/shop?dry_run=true", manifest)
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code >= http.StatusInternalServerError {
		f.t.Fatalf("%s: %d %s", manifest, w.Code, w.Body)
	}
	return answer.Errors, answer.Warnings
}

func TestFieldsAndValuesOfOtherToolsGetOneHint(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	check := func(manifest, want string) {
		t.Helper()
		if wrong, _ := f.dryRun(yamlToJSON(t, manifest)); len(wrong) != 1 || !strings.Contains(wrong[0].Message, want) {
			t.Errorf("%s\ngot %q\nwant one error with %q", manifest, wrong, want)
		}
	}
	for fields, want := range map[string]string{
		`selector: n1`:                              "{node: n1}",
		`selector: round-robin`:                     "did you mean round_robin?",
		`require: {version: 1.10}`:                  "put the number in quotes",
		`env: {A: {valueFrom: {}}}`:                 "write secrets:",
		`publish: [{target: 80, published: 8080}]`:  "write publish: {listen",
		`replicas: 3`:                               `"count"`,
		`depends_on: [db]`:                          `"after"`,
		`maxPerNode: 1`:                             `"max_per_node"`,
		`memory: 512M`:                              "limits: {memory: 512MiB}",
		`x-note: a`:                                 "top level",
		`strategy: one_for_all`:                     "field of a supervisor",
		`limits: {memory: 512M}`:                    "write 512MiB",
		`limits: {memory: 512}`:                     "write 512MiB",
		`reserve: {memory: 1Gi}`:                    "write 1GiB",
		`reserve: {memory: 512}`:                    "write 512MiB",
		`limits: {cpu: 1}`:                          "cpus: 0.5",
		`limits: {cpus: 250m}`:                      "as 0.25",
		`limits: {cpus: "0.5"}`:                     "write 0.5, without quotes",
		`count: 010`:                                "write 10,",
		`count: "3"`:                                "write 3,",
		`count: $N`:                                 "not expanded",
		`per_node: yes`:                             "write true",
		`stdin_open: off`:                           "write false",
		`secrets: [db-pw]`:                          "secrets: {DB_PW: db-pw}",
		`after: db`:                                 "after: [db]",
		`after: {db: {condition: service_healthy}}`: "after: [db]",
		`require: [node.labels.zone==a]`:            "require: {zone: a}",
		`selector: {zone: a}`:                       "require: {zone: a}",
		`schedule: "0 3 * * *"`:                     `{cron: "0 3 * * *"}`,
		`schedule: 5m`:                              "{every: 5m}",
		`schedule: {every: 1d}`:                     "as 24h",
		`schedule: {crons: ["@daily"]}`:             "write cron:",
		`shutdown_timeout: 90 seconds`:              "as 1m30s",
		`shutdown_timeout: "30"`:                    `"30s"`,
		`restart: OnFailure`:                        "transient",
		`restart: on-failure:3`:                     "transient",
		`restart: false`:                            "restart: transient, with max_retries: 0",
		`restart: Never`:                            "transient, with max_retries: 0",
		`publish: ["80:8080"]`:                      `{listen: "0.0.0.0:80", port: 8080}`,
		`publish: 127.0.0.1:80:8080/tcp`:            `{listen: "127.0.0.1:80", port: 8080}`,
		`publish: 53:53/udp`:                        "only TCP",
		`port: 80:8080`:                             "publish: {listen",
		`update: {max_parallel: 25%}`:               "percentage",
		`liveness: {httpGet: {path: /}}`:            "write http:",
		`liveness: {test: [CMD, curl]}`:             "write command:",
		`liveness: {command: pg_isready}`:           "command: [",
		`liveness: {tcp: "a:1", interval: 10}`:      `"10s"`,
		`ready: {tcp: "a:1", periodSeconds: 10}`:    "interval: 10s",
		`bundel: x, dir: ./x`:                       `"bundle"`,
		`ports: ["80:8080"]`:                        "publish: {listen",
	} {
		check("children: [{id: db, command: /bin/db}, {id: web, command: /bin/web, "+fields+"}]", want)
	}
	for manifest, want := range map[string]string{
		`children: [{name: web, command: /bin/web}]`:                               `"id"`,
		`children: [{id: web, cmd: /bin/web, port: 80, env: {A: b}}]`:              `"command"`,
		`children: [{id: web, image: nginx, volumes: [{source: /a, target: /b}]}]`: `"/srv/data:/data"`,
		`children: [{id: web, image: nginx, containerPort: 80, port: 8080}]`:       `"container_port"`,
		`children: [{id: web, image: nginx, ports: ["80:80"]}]`:                    "publish: {listen",
		`children: [{id: web, driver: exec}]`:                                      "write command:",
		`children: {web: {command: /bin/web}}`:                                     "children: [{id: web",
		`services: {web: {command: /bin/web}}`:                                     "children: [{id: web",
		`replicas: 3`:                                                              `belongs to a child; did you mean "count"?`,
		`spread: true`:                                                             "selector: spread",
		`secrets: {pw: {file: ./pw}}`:                                              "secrets put",
		`children: [{id: a, supervisor: {children: [{id: b, script: /b}]}}]`:       `"command"`,
	} {
		check(manifest, want)
	}
}

// Advice must be valid, and must not be given for a field that exists.
func TestHintsAreValid(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	check := func(holder, write string) {
		t.Helper()
		field, _, hasValue := strings.Cut(write, ":")
		if !slices.Contains(manifestObjects.names[holder], field) {
			t.Errorf("%s has no field %s", holder, field)
		}
		if !hasValue {
			return
		}
		at := "children[1]." + holder + "." + field
		manifest := fmt.Sprintf("children: [{id: db, command: /db}, {<<: {id: web, command: /web, port: 81}, %s: {%s}}]", holder, write)
		switch holder {
		case ofSupervisor:
			at, manifest = field, write
		case "restart_intensity":
			at, manifest = holder, holder+": {"+write+"}"
		case ofChild:
			at, manifest = "children", "children: [{id: db, command: /db}, {<<: {id: web, command: /web, port: 81}, "+write+"}]"
		}
		wrong, _ := f.dryRun(yamlToJSON(t, manifest))
		for _, e := range wrong {
			if strings.HasPrefix(e.Location, at) && !strings.Contains(write, " ./") && field != "volumes" { // these need the command line or an image
				t.Errorf("%s: %v", manifest, e)
			}
		}
	}
	for holder, list := range translations {
		seen := map[string]bool{}
		for _, known := range manifestObjects.names[holder] {
			seen[foldName(known)] = true
		}
		for _, tr := range list {
			for name := range strings.FieldsSeq(foldName(tr.names)) {
				if seen[name] {
					t.Errorf("the translation of %s in %s is never used", name, holder)
				}
				seen[name] = true
			}
			if tr.write != "" {
				check(holder, tr.write)
			}
		}
	}
	for holder, examples := range shapes {
		for name, example := range examples {
			check(holder, name+": "+example)
		}
	}
}

const manifestWithEverything = `
strategy: one_for_one
selector: spread
restart_intensity: {max_restarts: 5, within: 10s, exceeded: wait}
children:
  - {id: migrate, command: /bin/migrate, restart: transient, ready: {exit: true}, normal_exit: [0, 3]}
  - id: db
    behavior: exec
    args: [{command: /bin/db, env: {A: b}}]
    selector: {node: n1}
    on_disconnect: keep
    replace_after: 5m
    reserve: {memory: 1GiB}
  - id: web
    count: 2
    after: [migrate, db]
    bundle: sha256:0000000000000000000000000000000000000000000000000000000000000000
    writable: true
    command: ./web
    dir: ./run
    args: [--port, "${PORT}"]
    port: 8000
    publish: {listen: 80}
    labels: {team: shop}
    secrets: {PASSWORD: pw}
    files: {conf: {content: x, expand: true}}
    limits: {memory: 1GiB, cpus: 0.5}
    init_timeout: 2m
    ready: {after: 1m}
    liveness: {tcp: "127.0.0.1:${PORT}", interval: 5s}
    backoff: {initial: 2m, max: 5m}
    update: {max_parallel: 1}
    require: {zone: a}
  - {id: proxy, image: "nginx:1.27", port: 9000, container_port: 80, volumes: ["/srv:/srv:ro"], pull_secret: registry, dir: /srv}
  - {id: backup, command: /bin/backup, schedule: {cron: "@daily", time_zone: UTC, retries: 2}}
  - id: pool
    supervisor: {strategy: simple_one_for_one, max_children: 5, child_template: {command: /bin/work}}
`

func TestOneMistakeGivesOneError(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	var manifest any
	if err := json.Unmarshal([]byte(yamlToJSON(t, manifestWithEverything)), &manifest); err != nil {
		t.Fatal(err)
	}
	check := func(mistake string, want int) {
		t.Helper()
		if wrong, _ := f.dryRun(mustJSON(t, manifest)); len(wrong) != want {
			t.Errorf("%s: %q", mistake, wrong)
		}
	}
	check("none", 0)
	var visit func(at string, v any)
	visit = func(at string, v any) {
		list, _ := v.([]any)
		for i, item := range list {
			visit(fmt.Sprintf("%s[%d]", at, i), item)
		}
		object, _ := v.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(object)) {
			value := object[name]
			_, holder, _ := splitLocation(strings.TrimPrefix(at+"."+name, "."), ofSupervisor)
			if slices.Contains(manifestObjects.names[holder], name) { // not a name that the user chose
				delete(object, name)
				object[name+"x"] = value
				check(at+"."+name+" is misspelled", 1)
				delete(object, name+"x")
			}
			object[name] = []any{[]any{}}
			check(at+"."+name+" has the wrong type", 1)
			object[name] = value
			visit(at+"."+name, value)
		}
	}
	visit("", manifest)
}

// taggedNodes lists one node, which has the tag zone.
type taggedNodes struct{ *memory }

func (n taggedNodes) Read(ctx context.Context, q backend.Query) (backend.Answer, error) {
	if q.Kind == backend.QueryNodes {
		return backend.Answer{Nodes: []sup.NodeInfo{{Name: "n1", Tags: map[string]string{"zone": "a"}}}}, nil
	}
	return n.memory.Read(ctx, q)
}

func TestApplyWarnsOfLikelyMistakes(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	var err error
	if f.api, f.handler, err = newAPI(taggedNodes{f.memory}, Options{}); err != nil {
		t.Fatal(err)
	}
	const two = "children: [{id: a, command: /a}, {id: b, command: /b}]"
	for manifest, want := range map[string]string{
		two: "",
		"children: [{id: a, command: /a}, {id: b, behavior: counter}]":                        "shop has the default restart_intensity",
		"children: [{id: a, command: /a, count: 2}]":                                          "",
		"children: [{id: s, supervisor: {" + two + "}}]":                                      "",
		"restart_intensity: {exceeded: stop}, children: [{id: s, supervisor: {" + two + "}}]": "shop/s has the default restart_intensity",
		"strategy: simple_one_for_one, child_template: {command: /a}":                         "",
		"children: [{id: a, command: /a}]":                                                    "",
		"restart_intensity: {exceeded: stop}, " + two:                                         "",
		"children: [{id: a, command: /a, count: 2, restart: temporary}]":                      "",
		"children: [{id: a, behavior: counter, count: 2}]":                                    "",
		"spread: node":  `no node has the tag "node"; set it in node.tags, or write selector: spread`,
		"spread: zones": "known tags: zone",
		"children: [{id: a, command: /a, ready: {command: [CMD, curl]}}]": "a probe of shop/a",
		"spread: zone": "",
		"children: [{id: s, supervisor: {spread: rack}}]": "no effect on shop/s",
	} {
		wrong, warnings := f.dryRun(yamlToJSON(t, "{"+manifest+"}"))
		warnings = slices.DeleteFunc(warnings, func(w string) bool {
			return !strings.Contains(w, "default restart") && !strings.HasPrefix(w, "spread") && !strings.HasPrefix(w, "a probe")
		})
		if got := strings.Join(warnings, "\n"); len(wrong) > 0 || len(warnings) > 1 || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", manifest, got, want)
		}
	}
}

func TestOnlyDependentErrorsAreDropped(t *testing.T) {
	for fields, want := range map[string][]string{
		`"group": [], "user": "a:b"`:                            {"group", "user"}, // the second message has the word group
		`"on_disconnect": [], "replace_after": "1m"`:            {"on_disconnect"},
		`"port": [], "labels": {"a": "b"}`:                      {"port"},
		`"bundle": [], "writable": true`:                        {"bundle"},
		`"init_timeout": [], "ready": {"after": "1h"}`:          {"init_timeout"},
		`"ready": {"tcp": [], "recheck": [], "interval": "1s"}`: {"ready.recheck", "ready.tcp"},
	} {
		_, wrong := parseManifest([]byte(`{"name": "s", "children": [{"id": "a", "command": "true", ` + fields + `}]}`))
		var got []string
		for _, e := range wrong {
			got = append(got, strings.TrimPrefix(e.Location, "children[0]."))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want errors at %v", fields, wrong, want)
		}
	}
}

func TestMistakeInEachAlternativeIsNamed(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for _, c := range []struct{ ofApp, ofChild, want string }{
		{"backups: {data: postgresql},", "", "backups.data: expected value to be one of"},
		{"backups: {data: {method: postgresql}},", "", "backups.data.method: expected value to be one of"},
		{"backups: {data: {method: pause, every: daily}},", "", "backups.data.every: "},
		{"backups: {data: {method: pause, evry: 1h}},", "", `backups.data.evry: unknown field "evry"`},
		{"backups: {data: 7},", "", "backups.data: use a method"},
		{"selector: sprad,", "", "did you mean spread?"},
		{"selector: {node: n1, fallback: sprad},", "", "selector.fallback: expected value to be one of"},
		{"selector: {custom: 7},", "", "selector.custom: expected a string"},
		{"selector: [spread],", "", "selector: a selector is"},
		{"", "publish: true,", "publish: use a port"},
		{"", "publish: {listen: true},", `publish.listen: use a port or "IP:PORT"`},
		{"", "publish: [80, {listen: 81, port: http}],", "publish[1].port: expected integer"},
		{"", "publish: [80, true],", "publish[1]: use a port"},
		{"", "route: 80,", "route: use a host name"},
		{"", "route: {hosts: [shop.test], sticky: sure},", "route.sticky: expected boolean"},
	} {
		manifest := fmt.Sprintf("{%s children: [{id: db, command: /bin/true, port: 8080, %s volumes: [data]}]}", c.ofApp, c.ofChild)
		wrong, _ := f.dryRun(yamlToJSON(t, manifest))
		if len(wrong) != 1 || !strings.Contains(wrong[0].Location+": "+wrong[0].Message, c.want) {
			t.Errorf("%s%s gives %q, want one error with %q", c.ofApp, c.ofChild, wrong, c.want)
		}
	}
}
