package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/docs/reference"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// sample is a field's value in a manifest and in table output.
type sample struct{ value, shown string }

const publishedSample = "127.0.0.1:8124"

// Samples of the child fields. Every new field needs one.
var childSamples = map[string]sample{
	"id":               {`"one"`, "pool/one"},
	"behavior":         {`"exec"`, "exec"},
	"args":             {`[{"command":"/bin/sleep","args":["1007"]}]`, "1007"},
	"restart":          {`"transient"`, "transient"},
	"selector":         {`{"node":"n1"}`, "only n1"},
	"shutdown_timeout": {`"7s"`, "7s"},
	"init_timeout":     {`"9s"`, "9s"},
	"significant":      {`true`, "significant"},
	"backoff":          {`{"initial":"3s","max":"4s","factor":3,"jitter":0.5,"reset_after":"7s"}`, "3s, factor 3, max 4s"},
	"require":          {`{"zone":"a"}`, "zone=a"},
	"scratch":          {`["/var/cache"]`, "/var/cache"},
	"shared_paths":     {`["/mnt/uploads"]`, "/mnt/uploads"},
	"on_disconnect":    {`"keep"`, "keep"},
	"replace_after":    {`"17s"`, "replace after 17s"},
	"max_per_node":     {`77`, "77"},
	"max_retries":      {`7`, "7 in a row"},
	"reserve":          {`{"memory":"7MiB"}`, "7MiB of memory"},
	"after":            {`["first"]`, "first"},
	"update":           {`{"max_parallel":3,"min_healthy_time":"7s"}`, "3 at a time, available after 7s"},
	"schedule":         {`{"cron":"30 2 1 1 *","time_zone":"Asia/Tokyo","missed":"skip","overlap":"wait","timeout":"7s","retries":2,"jitter":"5s","start_deadline":"9s"}`, "(Asia/Tokyo), missed skip"},
	"port":             {`8123`, "8123"},
	"publish":          {`[{"listen":"` + publishedSample + `"}]`, publishedSample},
	"route":            {`{"hosts":["shop.test"],"path":"/api","port":8123,"tls":"off","nodes":["n1"]}`, "shop.test at /api to port 8123, tls off"},
	"labels":           {`{"team":"shop"}`, "team=shop"},
	"aliases":          {`["postgres"]`, "postgres"},
	"names":            {`["db"]`, "db"},
	"secrets":          {`{"PASSWORD":"shop-db"}`, "PASSWORD=shop-db"},
}

// Every child field set by a manifest or flag must appear in responses, table output and the
// reference.
func TestChildFieldsAreInEveryInterface(t *testing.T) {
	t.Parallel()
	page := httpReference(t)
	s := startServer(t, "routes: {http: "+machine.Addr()+"}\n")
	s.run(0, "sup", "start", "--watch", "0", s.write("pool.json", `{"name": "pool", "children": [{"id": "first", "command": "/bin/sleep", "args": [1000]}]}`))
	s.putSecret("shop-db", "hunter2")
	for i := range reflect.TypeFor[supervisor.ChildSpec]().NumField() {
		f := reflect.TypeFor[supervisor.ChildSpec]().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "supervisor" || name == "count" || name == "per_node" || name == "-" || f.Anonymous { // shown as a nested supervisor and as replicas
			continue
		}
		if name == "one_off" { // it has no flag; see TestApplyLeavesAOneOffCommandRunning
			continue
		}
		t.Run(name, func(t *testing.T) {
			s.t = t
			has := childSamples[name]
			if has.value == "" {
				t.Fatalf("give %s a sample", name)
			}
			isDocumented(t, page, f, "ChildSpec", "Child")
			child := map[string]json.RawMessage{"id": []byte(`"w"`), "behavior": []byte(`"exec"`), "args": []byte(`[{"command":"/bin/sleep","args":["1000"]}]`)}
			if name == "replace_after" {
				child["on_disconnect"] = []byte(`"keep"`)
			}
			if name == "max_retries" {
				child["restart"], child["backoff"] = []byte(`"transient"`), []byte(`{"initial":"1s"}`)
			}
			needsPort := name == "aliases" || name == "publish" || name == "labels"
			if needsPort {
				child["port"] = []byte("8123")
			}
			command := []string{"/bin/sleep", "1000"}
			if name == "route" {
				_, port, _ := strings.Cut(machine.Addr(), ":")
				has = sample{strings.Replace(has.value, "8123", port, 1), strings.Replace(has.shown, "8123", port, 1)}
				command = process.Listener(t)
				command[len(command)-1] = port
				child["args"], _ = json.Marshal(supervisor.Args(supervisor.ExecArgs{Command: command[0], Args: command[1:]}))
			}
			child[name] = json.RawMessage(has.value)
			manifest, err := json.Marshal(child)
			if err != nil {
				t.Fatal(err)
			}
			file := s.write("child.json", string(manifest))
			id := strings.Trim(string(child["id"]), `"`)
			is(t, name, has.value, s.run(0, "children", "start", "pool", file, "-o", "json"))
			is(t, name, has.value, s.run(0, "children", "show", "pool", id, "-o", "json"))
			if text := s.run(0, "children", "show", "pool", id); !strings.Contains(text, has.shown) {
				t.Errorf("`children show` omits %s:\n%s", name, text)
			}
			s.run(0, "children", "terminate", "pool", id)
			if name == "args" || name == "selector" { // set by the arguments after -- and by two custom flags
				return
			}
			line := []string{"children", "start", "pool", "-o", "json", "--id", "w"}
			if name == "replace_after" {
				line = append(line, "--on-disconnect=keep")
			}
			if name == "max_retries" {
				line = append(line, "--restart=transient", "--backoff-initial=1s")
			}
			if needsPort {
				line = append(line, "--port=8123")
			}
			line = append(line, asFlags(name, f.Type, has.value)...)
			is(t, name, has.value, s.run(0, slices.Concat(line, []string{"--"}, command)...))
			s.run(0, "children", "terminate", "pool", id)
		})
	}
}

// Samples of the supervisor fields, with the other fields that they require.
var supervisorSamples = map[string]struct{ value, shown, beside string }{
	"name":              {`"one"`, "one", ""},
	"strategy":          {`"rest_for_one"`, "rest_for_one", ""},
	"selector":          {`"random"`, "random", ""},
	"restart_intensity": {`{"max_restarts":7,"within":"8s","exceeded":"wait"}`, "limit 7 in 8s, then restarts are delayed", ""},
	"auto_shutdown":     {`"any_significant"`, "any_significant", ""},
	"child_template":    {`{"behavior":"exec","args":[{"command":"/bin/sleep"}],"restart":"transient","shutdown_timeout":"7s","init_timeout":"9s"}`, "/bin/sleep", `, "strategy": "simple_one_for_one"`},
	"max_children":      {`77`, "77", `, "strategy": "simple_one_for_one", "child_template": {"behavior": "exec"}`},
	"spread":            {`"zone"`, "zone", ""},
	"backups": {`{"data":{"method":"live"}}`, "data: live",
		`, "children": [{"id": "db", "command": "/bin/sleep", "volumes": ["data"], "count": 0}]`},
	"compose":         {`true`, "Compose project", ""},
	"origin":          {`{"directory":"/srv/shop"}`, "/srv/shop", ""},
	"image_overrides": {`[{"written":"r.test/web:1","image":"r.test/web:2"}]`, "r.test/web:2 for r.test/web:1", ""},
	"stop_order":      {`"together"`, "together", ""},
}

// Every supervisor field must appear in responses, table output and the reference.
func TestSupervisorFieldsAreInEveryInterface(t *testing.T) {
	t.Parallel()
	page := httpReference(t)
	s := startServer(t, "")
	for i := range reflect.TypeFor[supervisor.Spec]().NumField() {
		f := reflect.TypeFor[supervisor.Spec]().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "children" || name == "-" { // shown one by one
			continue
		}
		t.Run(name, func(t *testing.T) {
			s.t = t
			has := supervisorSamples[name]
			if has.value == "" {
				t.Fatalf("give %s a sample", name)
			}
			isDocumented(t, page, f, "Manifest", "Supervisor")
			sup := strings.ReplaceAll(name, "_", "-")
			manifest := fmt.Sprintf(`{"name": %q, %q: %s%s}`, sup, name, has.value, has.beside)
			if name == "name" {
				sup, manifest = "one", `{"name": "one"}`
			}
			is(t, name, has.value, s.run(0, "sup", "start", "--watch", "0", s.write("sup.json", manifest), "-o", "json"))
			is(t, name, has.value, s.run(0, "sup", "show", sup, "-o", "json"))
			if text := s.run(0, "sup", "show", sup); !strings.Contains(text, has.shown) {
				t.Errorf("`sup show` omits %s:\n%s", name, text)
			}
		})
	}
}

// A count appears as that many children in every interface. Changing it affects only the last
// replicas.
func TestAppliedCounts(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	s := startServer(t, "")
	for _, c := range []struct {
		count int
		says  string
		lives []string
	}{{2, "start", []string{"w.1", "w.2"}}, {3, "w.3", []string{"w.1", "w.2", "w.3"}}, {1, "w.3", []string{"w.1"}}, {0, "w.1", nil}} {
		file := s.write("pool.yaml", fmt.Sprintf("name: pool\nchildren:\n  - {id: w, count: %d, behavior: exec, args: [{command: /bin/sleep, args: [1000]}]}\n", c.count))
		if said := s.run(0, "apply", file, "--watch", "0"); !strings.Contains(said, c.says) || c.count == 3 && strings.Contains(said, "w.1") {
			t.Errorf("count %d: %s", c.count, said)
		}
		var list struct{ Children []supervisor.ChildInfo }
		if err := json.Unmarshal([]byte(s.run(0, "children", "list", "pool", "-o", "json")), &list); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, child := range list.Children {
			got = append(got, string(child.ID))
		}
		if !slices.Equal(got, c.lives) {
			t.Errorf("count %d: %v", c.count, got)
		}
	}
}

// write creates a file in the server's directory.
func (s *server) write(name, text string) string {
	s.t.Helper()
	file := filepath.Join(s.dir, name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return file
}

// is checks a field of a response.
func is(t *testing.T, name, want, answer string) {
	t.Helper()
	var got map[string]json.RawMessage
	if err := json.Unmarshal([]byte(answer), &got); err != nil {
		t.Fatalf("%v: %s", err, answer)
	}
	var a, b any
	_ = json.Unmarshal([]byte(want), &a)
	_ = json.Unmarshal(got[name], &b)
	if !reflect.DeepEqual(a, b) {
		t.Errorf("%s was set to %s but returned as %s", name, want, got[name])
	}
}

// asFlags converts a field's value to flags.
func asFlags(name string, of reflect.Type, value string) (line []string) {
	var object map[string]json.RawMessage
	flag := "--" + strings.ReplaceAll(strings.TrimSuffix(name, "_hosts"), "_", "-")
	if name == "publish" { // the flag takes only addresses
		return []string{flag, publishedSample}
	}
	if json.Unmarshal([]byte(value), &object) != nil {
		return []string{flag + "=" + strings.Trim(value, `["]`)}
	}
	for key, v := range object {
		if of.Kind() == reflect.Map {
			line = append(line, flag, key+"="+strings.Trim(string(v), `"`))
			continue
		}
		line = append(line, asFlags(name+"_"+key, of, string(v))...)
	}
	return line
}

// httpReference returns the reference that the site has of the HTTP API.
func httpReference(t *testing.T) string {
	page, err := reference.HTTP(openAPI(t))
	expect.NoError(t, err)
	return page
}

// isDocumented checks that the reference of the API describes a field, or refers to that of the manifest.
func isDocumented(t *testing.T, page string, f reflect.StructField, tables ...string) {
	t.Helper()
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	for _, table := range tables {
		_, rest, _ := strings.Cut(page, "\n### "+table+"\n")
		rest, _, _ = strings.Cut(rest, "\n### ")
		_, row, _ := strings.Cut(rest, "`"+name+"`")
		row, _, _ = strings.Cut(row, "\n")
		doc := strings.TrimSuffix(f.Tag.Get("doc"), ".")
		if doc == "" || !strings.Contains(row, doc) && !strings.HasSuffix(row, "[manifest](manifest.md))") {
			t.Errorf("the reference of the API does not describe %s in %s", name, table)
		}
	}
}
