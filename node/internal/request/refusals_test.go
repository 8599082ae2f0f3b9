package request

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// A refusal is a child that a manifest cannot have. Its texts are members of JSON objects.
type refusal struct {
	rule    string // the method of the validator that refuses the child
	child   string // its fields, other than its ID and its command
	command string // the fields of its command besides the program
	parent  string // the fields of its supervisor
	sibling string // the fields of another child

	// whyAdded says why the child passes these checks if start_child adds it.
	whyAdded string
}

var refusals = []refusal{
	{rule: "worker", child: `"restart": "sometimes"`},
	{rule: "selector", child: `"selector": {"node": "N!"}`},
	{rule: "names", child: `"names": ["a", "a"]`},
	{rule: "aliases", child: `"aliases": ["db"]`},
	{rule: "secrets", child: `"secrets": {"A B": "x"}`},
	{rule: "backoff", child: `"backoff": {"initial": "1h", "max": "1s"}`},
	{rule: "constraints", child: `"max_per_node": -1`},
	{rule: "scratch", child: `"scratch": ["relative"]`},
	{rule: "sharedPaths", child: `"shared_paths": ["relative"]`},
	{rule: "reserve", child: `"reserve": {"memory": "0B"}`},
	{rule: "disconnect", child: `"replace_after": "1m"`},
	{rule: "keepAllowed", child: `"on_disconnect": "keep"`, parent: `"auto_shutdown": "any_significant"`},
	{rule: "rollout", command: `"ready": {"exit": true}`},
	{rule: "dependencies", child: `"update": {"max_parallel": 2}`, parent: `"strategy": "one_for_all"`},
	{rule: "after", child: `"after": ["missing"]`},
	{rule: "port", child: `"port": 70000`},
	{rule: "port", child: `"port": 8000`, sibling: `"port": 8000`},
	{rule: "publish", child: `"port": 8000, "publish": [{"listen": "80"}, {"listen": "80"}]`},
	{rule: "route", child: `"port": 8000, "route": {"hosts": []}`},
	{rule: "route", child: `"port": 8000, "route": {"hosts": ["a.test"]}`, sibling: `"port": 8001, "route": {"hosts": ["a.test"]}`},
	{rule: "routeRules", child: `"route": {"hosts": ["a.test"], "allow": []}`},
	{rule: "routeRules", child: `"route": {"hosts": ["a.test"], "path": "/a"}`,
		sibling: `"route": {"hosts": ["a.test"], "allow": ["::1"]}`},
	{rule: "allowList", child: `"route": {"hosts": ["a.test"], "allow": ["office"]}`},
	{rule: "responseHeaders", child: `"route": {"hosts": ["a.test"], "headers": {"Upgrade": "h2c"}}`},
	{rule: "routedPort", child: `"route": {"hosts": ["a.test"], "allow": ["::1"]}, "publish": "0.0.0.0:8000"`},
	{rule: "labels", child: `"labels": {"a": "b"}`},
	{rule: "schedule", child: `"schedule": {"cron": "never"}`},
	{rule: "scheduleAllowed", child: `"schedule": {"cron": "@daily"}`, parent: `"strategy": "one_for_all"`},
	{rule: "count", child: `"count": -1`},
	{rule: "perNodeSets", child: `"per_node": true`, parent: `"strategy": "one_for_all"`},
	{rule: "perNode", child: `"per_node": true, "count": 2`},
	{rule: "notOneOff", child: `"one_off": true, "restart": "temporary"`, whyAdded: "only start_child starts one-off commands"},
	{rule: "distinctAliases", child: `"port": 8000, "aliases": ["sibling"]`, sibling: `"port": 8001`},
	{rule: "sub", child: `"supervisor": {}`},
	{rule: "args", command: `"ready": {"after": "1h"}`, child: `"init_timeout": "1s"`},
	{rule: "argLimits", command: `"args": ["` + strings.Repeat("x", sup.MaxArgBytes) + `"]`},
	{rule: "exec", command: `"unknown": 1`},
	{rule: "execValues", command: `"dir": "relative"`},
	{rule: "execEnv", command: `"env": {"A=B": "c"}`},
	{rule: "execBundle", command: `"bundle": "no digest"`},
	{rule: "execImage", command: `"image": "not an image"`},
	{rule: "execContainer", command: `"shm_size": "1MiB"`},
	{rule: "execNetwork", command: `"network": "private"`},
	{rule: "execVolumes", command: `"volumes": ["/host:/inside"]`},
	{rule: "network", command: `"image": "example.test/app:1", "container_port": 80, "network": "host"`},
	{rule: "probePorts", command: `"ready": {"tcp": "127.0.0.1:${PORT}"}`},
	{rule: "volumeUser", command: `"volumes": ["data"]`, child: `"on_disconnect": "keep", "replace_after": "1m"`},
}

// otherMethods are the methods of the validator that have no rule for a single child.
var otherMethods = []string{
	"add", "addKind", "object", "extraArg", "copiesOf", "isolateClaims", "refuseWorkerFields", // they serve other methods
	"child", "flat", // they check the ID and the form of a child, and call the rules
	"spec", "static", "simple", "spread", "origin", "imageOverrides", "backups", "backupPolicy", // they check the supervisor
	"sets",   // it checks fields that JSON cannot set; TestEveryRouteRejectsCollidingIDs covers the IDs of replicas
	"oneOff", // it applies only to start_child
}

func TestEveryRuleOfTheValidatorHasARefusal(t *testing.T) {
	files, err := filepath.Glob("../../../supervisor/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("cannot find the files of package supervisor: %v", err)
	}
	method := regexp.MustCompile(`(?m)^func \(v \*validator\) (\w+)`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		expect.NoError(t, err)
		for _, match := range method.FindAllStringSubmatch(string(text), -1) {
			name := match[1]
			if !slices.Contains(otherMethods, name) && !slices.ContainsFunc(refusals, func(r refusal) bool { return r.rule == name }) {
				t.Errorf("validator.%s is neither in refusals nor in otherMethods", name)
			}
		}
	}
}

// One gap is not listed: while a supervisor is busy with an operation, CheckTemplate does not know which template a
// request will use, and checks nothing.
func TestRefusalsOfAManifestApplyToLaterChildren(t *testing.T) {
	valid := refusal{sibling: `"port": 8001`}
	if err := cmp.Or(valid.inManifest(t), valid.added(t), valid.made(t)); err != nil {
		t.Fatalf("a valid child is refused: %v", err)
	}
	for _, r := range refusals {
		t.Run(r.rule, func(t *testing.T) {
			if r.inManifest(t) == nil {
				t.Fatal("a manifest accepts the child, want a refusal")
			}
			if err := r.added(t); (err == nil) != (r.whyAdded != "") {
				t.Errorf("adding the child gave the error %v, but whyAdded is %q", err, r.whyAdded)
			}
			if err := r.made(t); err == nil {
				t.Error("a template makes the child, want a refusal")
			}
		})
	}
}

// Any number of children can be made from a template, and a named volume has room for one.
func TestChildFromATemplateCannotHaveANamedVolume(t *testing.T) {
	r := refusal{command: `"volumes": ["data"]`}
	expect.NoError(t, r.inManifest(t))
	expect.NoError(t, r.added(t))
	expect.Error(t, r.made(t), "a template cannot have a named volume")
}

// jsonObject joins the members that are not empty.
func jsonObject(members ...string) string {
	return "{" + strings.Join(slices.DeleteFunc(members, func(m string) bool { return m == "" }), ", ") + "}"
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	expect.NoError(t, decoder.Decode(&value))
	return value
}

func commandJSON(fields string) string { return jsonObject(`"command": "/bin/true"`, fields) }

func childSpec(t *testing.T, id, fields, command string) sup.ChildSpec {
	return decode[sup.ChildSpec](t, jsonObject(fmt.Sprintf(`"id": %q, "behavior": "exec", "args": [%s]`, id, commandJSON(command)), fields))
}

// manifest returns the supervisor without the child.
func (r refusal) manifest(t *testing.T) sup.Spec {
	spec := decode[sup.Spec](t, jsonObject(`"name": "app"`, r.parent))
	if r.sibling != "" {
		spec.Children = append(spec.Children, childSpec(t, "sibling", r.sibling, ""))
	}
	return spec
}

func (r refusal) inManifest(t *testing.T) error {
	spec := r.manifest(t)
	spec.Children = append(spec.Children, childSpec(t, "child", r.child, r.command))
	_, err := Prepare(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}})
	return err
}

func (r refusal) added(t *testing.T) error {
	c := newCluster()
	expect.NoError(t, c.submit(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: r.manifest(t)}}))
	return c.submit(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "app", Spec: new(childSpec(t, "child", r.child, r.command))}})
}

// made puts the child's fields into a template, and leaves the command to start_child.
func (r refusal) made(t *testing.T) error {
	spec := decode[sup.Spec](t, jsonObject(`"name": "app"`, r.parent))
	spec.Strategy, spec.ChildTemplate = sup.SimpleOneForOne, new(decode[sup.ChildSpec](t, jsonObject(`"behavior": "exec"`, r.child)))
	c := newCluster()
	if err := c.submit(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}}); err != nil {
		return err
	}
	return c.submit(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "app", Args: [][]byte{[]byte(commandJSON(r.command))}}})
}

// cluster is a state with one node, and the checks that a leader makes of any request.
type cluster struct{ state *fsm.State }

func newCluster() cluster {
	c := cluster{fsm.New()}
	c.apply(fsm.Entry{Commands: []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}},
		{Register: &fsm.Register{Node: "n1", ID: "1", Addr: "n1:7101", Behaviors: []string{sup.ExecBehavior}, Level: format.Version}},
	}})
	return c
}

func (c cluster) apply(e fsm.Entry) []fsm.Result { return c.state.Apply(c.state.Index()+1, e).Results }

// submit returns the refusal of a request. Otherwise it starts the request's child, so that the next request is not queued.
func (c cluster) submit(cmd fsm.Command) error {
	cmd.Request = &fsm.Request{Key: fmt.Sprint(c.state.Index())}
	cmd, err := Prepare(cmd)
	if err != nil {
		return err
	}
	if p := CheckTemplate(cmd, func(read func(*fsm.State)) { read(c.state) }); p != nil {
		return p
	}
	if p := c.apply(fsm.Entry{Commands: []fsm.Command{cmd}})[0].Problem; p != nil {
		return p
	}
	for _, child := range slices.Collect(c.state.Wanting()) {
		c.apply(fsm.Entry{Placements: []fsm.Placement{{Key: child.Key, Node: "n1", Session: c.state.Node("n1").Session}}})
		running := fsm.Report{Key: child.Key, Inc: c.state.Child(child.Key).Inc, Kind: fsm.ReportRunning}
		c.apply(fsm.Entry{Commands: []fsm.Command{{Report: &running}}})
	}
	return nil
}
