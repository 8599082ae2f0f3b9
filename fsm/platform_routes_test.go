package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

// guards describes each live route by its name, its protection and the number of its replicas.
func (p *player) guards() string {
	var all []string
	for _, r := range p.s.Services().Routes {
		text := fmt.Sprint(r.Name(), " open")
		if r.IsProtected() {
			text = fmt.Sprint(r.Name(), " ", r.Guard.Password, r.Guard.Allow)
		}
		all = append(all, fmt.Sprint(text, " ", len(r.Replicas())))
	}
	return strings.Join(all, "; ")
}

func routed(id, route string) string {
	return fmt.Sprintf(`{"id": %q, "command": "/$V", "update": {"monitor": "0s"}, "route": {"tls": "off", %s}}`, id, route)
}

func startRouted(t *testing.T, version int, children string) *player {
	p := newPlayer(t, version)
	p.run("nodes n1")
	p.ask(Command{PutSecret: &PutSecret{Name: "users", Value: []byte("a:b")}})
	p.deploy(children, "v1")
	p.run("finish")
	p.wantOutcome("")
	return p
}

func TestProtectionLastsThroughARollout(t *testing.T) {
	const site, other, api = `"hosts": ["a.test"]`, `"hosts": ["b.test"]`, `"hosts": ["a.test"], "path": "/api"`
	const password = `, "password": "users"`
	for name, c := range map[string]struct{ from, to, during, after string }{
		"added":   {routed("web", site), routed("web", site+password), "a.test/ users[] ", "a.test/ users[] 1"},
		"removed": {routed("web", site+password), routed("web", site), "a.test/ users[] ", "a.test/ open 1"},
		"another list": {
			routed("web", site+`, "allow": ["::1"]`), routed("web", site+`, "allow": ["::2"]`), "a.test/ [::2] ", "a.test/ [::2] 1",
		},
		"another kind": {
			routed("web", site+password), routed("web", site+`, "allow": ["::2"]`), "a.test/ users[::2] ", "a.test/ [::2] 1",
		},
		"above a route that is removed": {
			routed("web", site) + "," + routed("api", api), routed("web", site+password), "a.test/api users[] ", "a.test/ users[] 1",
		},
		"moved to an open host": {
			routed("first", `"hosts": ["c.test"]`) + "," + routed("web", site+password),
			routed("first", `"hosts": ["c.test"]`) + "," + strings.Replace(routed("web", other), "{", `{"after": ["first"], `, 1),
			"a.test/ users[] 1; b.test/ open 0", "b.test/ open 1; c.test/ open 1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startRouted(t, format.Version, c.from)
			p.deploy(c.to, "v2")
			if got := p.guards(); !strings.Contains(got, c.during) {
				t.Errorf("during the rollout, the routes are %q, want %q among them", got, c.during)
			}
			p.run("finish | advance 1m | finish")
			p.wantOutcome("")
			p.want("routes", p.guards(), c.after)
		})
	}
}

func TestProtectedReplicaGetsNoPublicPortEarly(t *testing.T) {
	const first = `{"id": "first", "command": "/$V"}, `
	p := startRouted(t, format.Version, first+routed("web", `"hosts": ["a.test"], "password": "users"`))
	p.deploy(first+`{"id": "web", "command": "/$V", "after": ["first"], "publish": "0.0.0.0:8080"}`, "v2")
	p.want("backends of the old replica's route", p.guards(), "a.test/ users[] 1")
	p.want("backends of the port", len(p.s.Services().Ports[0].Backends), "0")
}

func TestOnlyAnAppThatStopsAfterTheUpgradeKeepsItsRoutes(t *testing.T) {
	for version, want := range map[int]string{12: "0", 13: "1"} {
		p := startRouted(t, version, routed("web", `"hosts": ["a.test"]`))
		p.run("stop app | finish")
		p.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
		p.run("reboot")
		p.want("stopped routes", len(p.s.Services().Stopped), want)
		p.run("purge app")
		p.want("stopped routes after a purge", len(p.s.Services().Stopped), "0")
	}
}

func TestMaintenanceOutlastsAStop(t *testing.T) {
	p := startRouted(t, format.Version, routed("web", `"hosts": ["a.test"]`))
	p.ask(Command{SetMaintenance: &SetMaintenance{Name: "app", Message: "soon"}})
	p.run("stop app | finish | reboot")
	p.want("notice of the stopped app", p.s.Services().Stopped[0].InMaintenance(), "true")
	p.resume()
	p.run("finish")
	p.want("notice after a resume", p.s.Services().Routes[0].InMaintenance(), "true")
}

func TestRollbackOpensNoRoute(t *testing.T) {
	const site, api = `"hosts": ["a.test"]`, `"hosts": ["a.test"], "path": "/api"`
	const password, list = `, "password": "users"`, `, "allow": ["::1"]`
	web, protected := routed("web", site), routed("web", site+password)
	rollBack := func(p *player) {
		p.run("finish | advance 1m | finish")
		p.ask(Command{Rollback: &Rollback{Name: appName, Revision: 1}})
	}
	for name, c := range map[string]struct{ revision, current, want string }{
		"both fields":     {web, routed("web", site+password+list), "a.test/ users[::1] 1"},
		"an earlier list": {routed("web", site+`, "allow": ["::2"]`), routed("web", site+password+list), "a.test/ users[::2] 1"},
		"another child":   {routed("old", site), protected, "a.test/ users[] 1"},
		"another host":    {routed("web", `"hosts": ["b.test"]`), protected, "b.test/ users[] 1"},
		"a path below":    {web + "," + routed("api", api), protected, "a.test/ users[] 1; a.test/api users[] 1"},
		"an exempt path": {
			web + "," + routed("api", api), protected + "," + routed("api", api+`, "password": "off"`),
			"a.test/ users[] 1; a.test/api open 1",
		},
		"an open site": {protected, web, "a.test/ users[] 1"},
	} {
		t.Run(name, func(t *testing.T) {
			p := startRouted(t, format.Version, c.revision)
			p.deploy(c.current, "v2")
			rollBack(p)
			p.run("finish | advance 1m | finish")
			p.wantOutcome("")
			p.want("routes", p.guards(), c.want)
		})
	}
	p := startRouted(t, format.Version, strings.Replace(web, "{", `{"publish": "0.0.0.0:8080", `, 1))
	p.deploy(protected, "v2")
	rollBack(p)
	p.wantOutcome("conflict")
}
