package scopes

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// world is a cluster of one node on which every child starts and stops at once.
type world struct {
	*testing.T
	state *fsm.State
}

func newWorld(t *testing.T) world {
	w := world{t, fsm.Options{ShareSpecs: true}.New()}
	settings := fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}
	w.do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version, Settings: settings}},
		fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}},
		fsm.Command{Register: &fsm.Register{
			Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Voter: true, Level: format.Version, Behaviors: []string{"actor", "exec"},
		}})
	for _, name := range strings.Fields("shop-db shop.stripe shared hub cert users zebra-key zebra.key") {
		w.do(fsm.Command{PutSecret: &fsm.PutSecret{Name: name, Value: []byte("value")}})
	}
	return w
}

func (w world) do(commands ...fsm.Command) {
	w.Helper()
	for e := (fsm.Entry{Commands: commands}); len(e.Commands)+len(e.Placements) > 0; {
		for _, result := range w.state.Apply(w.state.Index()+1, e).Results {
			if result.Problem != nil {
				w.Fatal(result.Problem)
			}
		}
		e = fsm.Entry{}
		for c := range w.state.Wanting() {
			e.Placements = append(e.Placements, fsm.Placement{Key: c.Key, Node: "n1", Session: w.state.Node("n1").Session})
		}
		for c := range w.state.On("n1") {
			switch report := (&fsm.Report{Key: c.Key, Inc: c.Inc, Kind: fsm.ReportRunning}); c.Phase {
			case fsm.Stopping:
				report.Kind, report.Reason = fsm.ReportEnded, sup.ExitShutdown
				fallthrough
			case fsm.Placed:
				e.Commands = append(e.Commands, fsm.Command{Report: report})
			}
		}
	}
}

func parse(t *testing.T, text string) sup.Spec {
	t.Helper()
	var spec sup.Spec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	spec, wrong := spec.Prepared()
	if len(wrong) > 0 {
		t.Fatalf("%s: %v", text, wrong)
	}
	return spec
}

// manifest returns an app with a child for each list of fields.
func manifest(t *testing.T, name string, children ...string) sup.Spec {
	t.Helper()
	var list []string
	for i, fields := range children {
		list = append(list, fmt.Sprintf(`{"id": "c%d", %s}`, i, fields))
	}
	return parse(t, fmt.Sprintf(`{"name": %q, "children": [%s]}`, name, strings.Join(list, ", ")))
}

func apply(spec sup.Spec) fsm.Command {
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

func (w world) apply(name string, children ...string) {
	w.Helper()
	w.do(apply(manifest(w.T, name, children...)))
}

func (w world) stop(name sup.Name) {
	w.do(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: name}})
}

func (w world) checker(grant string) *Checker {
	w.Helper()
	g, err := auth.ParseGrant(grant)
	if err != nil {
		w.Fatal(err)
	}
	g.Token = "ci"
	return New(g, func(read func(*fsm.State)) { read(w.state) })
}

// want checks that p is nil if words is empty, and otherwise a refusal with these words that names no other app.
func (w world) want(what string, p *sup.Problem, words string) {
	w.Helper()
	switch {
	case words == "" && p != nil:
		w.Errorf("%s is refused: %v", what, p)
	case words == "":
	case p == nil || p.Code != sup.CodeForbidden || !strings.Contains(p.Detail, words):
		w.Errorf("%s: got %v, want a refusal with %q", what, p, words)
	case strings.Contains(p.Detail, "zebra") && !strings.Contains(what, "zebra"):
		w.Errorf("%s: the refusal names another app: %v", what, p)
	}
}

const (
	container = `"image": "hub.test/web:1", "network": "private"`
	auto      = `"command": "/bin/web", "user": "auto"`
	operator  = `{"role": "operator", "scope": {"apps": ["shop", "shop-pr-*"]}}`
	digest    = `"sha256:0000000000000000000000000000000000000000000000000000000000000000"`
)

// newShop has the app shop, and the stopped outside app zebra.
func newShop(t *testing.T) world {
	w := newWorld(t)
	w.apply("shop",
		container+`, "pull_secret": "hub", "secrets": {"A": "shop-db", "B": "shared"}, "names": ["till"], "container_port": 80,
			"publish": 5000, "route": {"hosts": ["shop.test", "both.test"], "path": "/shop", "tls": "cert", "password": "users"}`,
		auto+`, "port": 8080, "count": 2`)
	w.apply("zebra", auto+`, "secrets": {"A": "zebra-key", "B": "shared"}, "names": ["pr-taken"], "port": 8084, "publish": 9005,
		"route": {"hosts": ["taken.preview.test", "both.test", "*.preview.test"], "tls": "cert"}`)
	w.stop("zebra")
	return w
}

func TestManifestMayNameOnlyWhatIsHeldOrGranted(t *testing.T) {
	w := newShop(t)
	checker := w.checker(`{"role": "operator", "scope": {"apps": ["shop", "shop-pr-*"], "secrets": ["extra-*"],
		"hosts": ["*.preview.test"], "ports": ["9000-9009"], "names": ["pr-*"]}}`)
	// Each of these can hold any child.
	places := []string{
		`{"name": "shop", "children": [{"id": "c", %s}]}`,
		`{"name": "shop-pr-1", "children": [{"id": "first", ` + container + `}, {"id": "c", %s}]}`,
		`{"name": "shop", "children": [{"id": "sub", "supervisor": {"children": [{"id": "c", %s}]}}]}`,
		`{"name": "shop", "children": [{"id": "sub", "count": 0, "supervisor": {"children": [{"id": "c", %s}]}}]}`,
		`{"name": "shop", "children": [{"id": "c", "count": 0, %s}]}`,
		`{"name": "shop", "children": [{"id": "c", "per_node": true, %s}]}`,
		`{"name": "shop", "strategy": "simple_one_for_one", "child_template": {%s}}`,
	}
	for fields, refusal := range map[string]string{
		container: "", auto: "", `"image": "web"`: "", `"image": "web", "user": "root", "group": "root"`: "",

		auto + `, "secrets": {"A": "shop-db", "B": "shop.new", "C": "extra-1", "D": "shop-pr-7.key", "E": "shared"}`: "",

		auto + `, "secrets": {"A": "zebra-key"}`:           "secret",
		auto + `, "secrets": {"A": "shop-production"}`:     "secret",
		auto + `, "secrets": {"A": "missing"}`:             "secret",
		auto + `, "env_secret": "zebra.key"`:               "env_secret",
		auto + `, "arg_secrets": {"A": "zebra-key"}`:       "arg_secrets",
		auto + `, "files": {"a": {"secret": "zebra-key"}}`: "files.secret",
		auto + `, "secrets": {"A": "hub"}`:                 "secret",
		auto + `, "secrets": {"A": "cert"}`:                "secret",
		auto + `, "secrets": {"A": "users"}`:               "secret",

		`"image": "hub.test/other", "pull_secret": "hub"`:     "",
		`"image": "thief.test/web", "pull_secret": "shop-db"`: "",
		`"image": "thief.test/web", "pull_secret": "hub"`:     "pull_secret",
		`"image": "hub.test/web", "pull_secret": "zebra-key"`: "pull_secret",
		`"image": "hub.test/web", "pull_secret": "cert"`:      "pull_secret",
		`"command": "/bin/web"`:                               "user: auto",
		`"command": "/bin/web", "user": "root"`:               "user: auto",
		auto + `, "group": "root"`:                            "group",
		auto + `, "account_of": "zebra"`:                      "account_of",
		auto + `, "env_file": "/etc/shadow"`:                  "env_file",
		container + `, "shared_paths": ["/mnt"]`:              "shared_paths",
		container + `, "volumes": ["/etc:/host:ro"]`:          "host path",
		container + `, "volumes": ["/etc/localtime:/a"]`:      "host path",
		container + `, "volumes": ["/etc/localtime:/a:ro"]`:   "",
		`"image": "web", "network": "host"`:                   "network",
		`"behavior": "actor"`:                                 "Go behavior",
		`"behavior": "exec", "args": [{"image": "hub.test/a", "pull_secret": "zebra-key", "pull_secret": "hub"}]`: "repeated",

		container + `, "bundle": ` + digest + `, "volumes": ["${BUNDLE_DIR}/conf:/a"]`:             "",
		container + `, "bundle": ` + digest + `, "volumes": ["${BUNDLE_DIR}/../..:/a"]`:            "host path",
		container + `, "files": {"a": {"content": ""}}, "volumes": ["${FILES_DIR}-of-another:/a"]`: "host path",
	} {
		for _, place := range places {
			text := fmt.Sprintf(place, fields)
			spec := parse(t, text)
			w.want("applying "+text, checker.CheckRequest(apply(spec)), refusal)
			w.want("starting "+text, checker.CheckRequest(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}}), refusal)
			w.want("previewing "+text, checker.CheckQuery(backend.Query{Kind: backend.QueryChanges, Manifest: &spec}), refusal)
		}
		added := &fsm.StartChild{Supervisor: "shop", Spec: &manifest(t, "shop", fields).Children[0]}
		w.want("adding "+fields, checker.CheckRequest(fsm.Command{StartChild: added}), refusal)
	}

	for fields, refusal := range map[string]string{
		`"route": "shop.test"`: "", `"route": "pr-1.preview.test"`: "", `"publish": "0.0.0.0:5000"`: "", `"publish": 9001`: "",
		`"port": 8080, "count": 4`: "", `"names": ["till", "pr-1"]`: "", `"volumes": ["data"], "account_of": "shop"`: "",

		`"route": {"hosts": ["both.test"], "path": "/shop", "tls": "cert", "password": "users"}`: "",

		`"route": "other.test"`:                                              "route",
		`"route": "a.b.preview.test"`:                                        "route",
		`"route": {"hosts": ["both.test"], "path": "/admin"}`:                "route",
		`"route": {"hosts": ["TAKEN.preview.test"], "path": "/login"}`:       "route",
		`"route": {"hosts": ["shop.test"], "redirect_from": ["other.test"]}`: "redirect_from",
		`"route": {"hosts": ["shop.test"], "tls": "zebra-key"}`:              "route.tls",
		`"route": {"hosts": ["shop.test"], "password": "cert"}`:              "route.password",
		`"publish": 9005`: "port 9005", `"publish": 22`: "port 22", `"port": 8079, "count": 2`: "port 8079",
		`"port": 8080, "count": 5`: "port 8084", `"names": ["pr-taken"]`: "name", `"names": ["other"]`: "name",
	} {
		w.want(fields, checker.CheckRequest(apply(manifest(t, "shop", auto+", "+fields))), refusal)
	}
	w.want("a container with a port", checker.CheckRequest(apply(manifest(t, "shop", `"image": "web", "port": 8080`))), "network")
	w.want("another app", checker.CheckRequest(apply(manifest(t, "shop-production", container))), "is limited to")
}

func TestStoredContainerWithoutANetworkHasTheHosts(t *testing.T) {
	w := newWorld(t)
	cmd := apply(manifest(t, "shop", `"image": "web"`))
	w.want("the proposal", w.checker(operator).CheckProposal(cmd), "network")
	w.want("a retry", w.checker(operator).CheckProposal(WithPrivateNetworks(cmd)), "")
}

func TestCommandNeedsAnAppThatHasOne(t *testing.T) {
	w := newWorld(t)
	preview := apply(manifest(t, "shop-pr-1", auto))
	w.apply("shop", container)
	w.want("the first command", w.checker(operator).CheckRequest(preview), "outside a container")
	w.apply("shop-pr-0", auto)
	w.want("a further command", w.checker(operator).CheckRequest(preview), "")
}

func TestHostAccessLocksAnAppUntilItIsRemoved(t *testing.T) {
	w := newWorld(t)
	restart := fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: "shop"}}
	preview := apply(manifest(t, "shop-pr-1", container+`, "secrets": {"A": "shop-db", "B": "shop.stripe"}`))
	w.apply("shop", `"command": "/bin/web", "secrets": {"A": "shop-db"}`)
	for _, state := range []string{"running", "stopped"} {
		if state == "stopped" {
			w.stop("shop")
		}
		w.want("a restart while "+state, w.checker(operator).CheckRequest(restart), "can only read shop")
		w.want("a harmless manifest while "+state, w.checker(operator).CheckRequest(apply(manifest(t, "shop", container))), "can only read")
		w.want("a put while "+state,
			w.checker(operator).CheckRequest(fsm.Command{PutSecret: &fsm.PutSecret{Name: "shop.a"}}), "can only read")
		w.want("its secret while "+state, w.checker(operator).CheckRequest(preview), "secret")
	}
	w.apply("shop", auto+`, "secrets": {"A": "shop-db"}`)
	w.want("a restart after the correction", w.checker(operator).CheckRequest(restart), "")
	w.want("its secret after the correction", w.checker(operator).CheckRequest(preview), "")
	w.want("a rollback to host access",
		w.checker(operator).CheckRequest(fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}}), "user: auto")

	added := manifest(t, "shop", `"command": "/bin/sh"`).Children[0]
	added.ID = "console"
	w.do(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &added}})
	w.want("a restart beside an operator's command", w.checker(operator).CheckRequest(restart), "shop/console")
	w.do(fsm.Command{TerminateChild: &fsm.TerminateChild{Key: sup.Key{Supervisor: "shop", Child: "console"}}})
	w.stop("shop")
	w.want("a restart after that command", w.checker(operator).CheckRequest(restart), "")
}

func TestSecretCanBeChangedUnlessItIsSharedOrUnreadable(t *testing.T) {
	w := newShop(t)
	for name, refusal := range map[string]string{
		"shop-db": "", "shop.new": "", "shop-pr-3.key": "", "shared": "shared", "hub": "may not", "cert": "may not",
		"zebra-key": "may not", "shop-new": "may not", "acme:shop.test": "may not", "backup:repository": "may not",
	} {
		for _, cmd := range []fsm.Command{
			{PutSecret: &fsm.PutSecret{Name: name}}, {RevertSecret: &fsm.RevertSecret{Name: name}},
			{DeleteSecret: &fsm.DeleteSecret{Name: name}},
		} {
			w.want("changing "+name, w.checker(operator).CheckRequest(cmd), refusal)
		}
	}
	guess := fsm.Command{PutSecret: &fsm.PutSecret{Name: "zebra-key", DryRun: true}}
	w.want("guessing zebra-key", w.checker(operator).CheckRequest(guess), "may not")
	viewer := w.checker(`{"role": "viewer", "scope": {"apps": ["shop"], "logs": true}}`)
	w.want("a viewer's put", viewer.CheckRequest(fsm.Command{PutSecret: &fsm.PutSecret{Name: "shop.new"}}), "role")
	wide := w.checker(`{"role": "operator", "scope": {"apps": ["shop"], "secrets": ["backup*"]}}`)
	w.want("a service's secret", wide.CheckRequest(fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: "backup:repository"}}), "may not")
}

func TestDefaultsLetATokenRollBack(t *testing.T) {
	w := newShop(t)
	got := w.checker(operator).WithDefaults()
	want := auth.Scope{
		Apps: []string{"shop", "shop-pr-*"}, Secrets: []string{"shared", "shop-db"}, Hosts: []string{"both.test", "shop.test"},
		Ports: []string{"5000", "8080-8081"}, Names: []string{"till"}, Commands: true,
		Uses: []auth.SecretUse{
			{Secret: "cert", Field: "route.tls"}, {Secret: "hub", Field: "pull_secret", Registry: "hub.test"},
			{Secret: "users", Field: "route.password"},
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the defaults differ (-want +got):\n%s", diff)
	}
	w.do(fsm.Command{PurgeSupervisor: &fsm.PurgeSupervisor{Name: "zebra"}})
	w.apply("shop", container)
	rollback := fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}}
	granted := (&auth.Grant{Role: sup.RoleOperator, Scope: got}).Encode()
	w.want("a rollback without grants", w.checker(operator).CheckRequest(rollback), "may not")
	w.want("a rollback", w.checker(granted).CheckRequest(rollback), "")
	w.want("reading a pull secret", w.checker(granted).CheckRequest(apply(manifest(t, "shop", auto+`, "env_secret": "hub"`))), "secret")
}
