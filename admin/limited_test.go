package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestEveryOperationHasAClass(t *testing.T) {
	unused := maps.Clone(classes)
	for pattern, to := range newTestAPI(t).api.routes {
		delete(unused, to.action)
		namesApp := strings.Contains(pattern, "{sup}") || slices.Contains(to.query, to.class.param)
		switch {
		case to.class.name == "":
			t.Errorf("%s has no class for limited tokens; add it to admin/classes.go", to.action)
		case to.class.name == ofApp.name && !namesApp:
			t.Errorf("%s has the class app, but names none", to.action)
		case to.class.filter != nil: // it panics for another type
			body, _ := to.response.FieldByName("Body")
			to.class.filter(&auth.Scope{}, reflect.New(body.Type).Interface())
		}
	}
	for id := range unused {
		t.Errorf("admin/classes.go has %s, which is no operation", id)
	}
	if (route{role: Viewer}).checkClass(&auth.Grant{Role: Operator}, "") == nil {
		t.Error("an operation without a class is allowed")
	}
}

// The marker is in the name and in every text field of the other app, and of whatever belongs to it.
const (
	marker   = "zebra"
	otherApp = `{"name": "zebra", "children": [
		{"id": "till", "behavior": "till", "names": ["zebra-name"], "secrets": {"ZEBRA": "zebra-key"}},
		{"id": "set", "behavior": "till", "count": 1},
		{"id": "cmd", "command": "/bin/sh", "args": ["-c", "echo zebra; exec sleep 1000"], "env": {"zebra": "zebra"},
			"secrets": {"SHARED": "shared"}, "files": {"zebra": {"content": "zebra"}}, "volumes": ["zebra-data"],
			"port": 18080, "labels": {"zebra": "zebra"}, "aliases": ["zebra"]},
		{"id": "zebra-web", "command": "/bin/true", "count": 0,
			"route": {"hosts": ["zebra.test"], "path": "/zebra", "tls": "off"}},
		{"id": "job", "command": "/bin/true", "args": ["zebra"], "schedule": {"cron": "0 0 29 2 *"}},
		{"id": "zebra-sub", "supervisor": {"children": [{"id": "zebra-leaf", "behavior": "till"}]}}]}`
	// The nodes have no accounts for apps, so none of these commands runs.
	ownApp = `{"name": "shop", "children": [
		{"id": "set", "command": "/bin/true", "user": "auto", "count": 0, "secrets": {"SHARED": "shared"}},
		{"id": "cmd", "command": "/bin/true", "user": "auto", "port": 18080, "schedule": {"cron": "0 0 29 2 *"}},
		{"id": "job", "command": "/bin/true", "user": "auto", "args": ["word"], "volumes": ["data"], "schedule": {"cron": "0 0 29 2 *"}}]}`
)

// startWithTwoApps returns a cluster with both apps, and the tokens shop-ci and shop-eyes.
func startWithTwoApps(t *testing.T, servers, agents int) *tokenCluster {
	c := startWithTokens(t, servers, agents, func(cfg *node.Config) {
		cfg.Behaviors, cfg.Exec.Uploads, cfg.Exec.Volumes = tills(), t.TempDir(), t.TempDir()
		cfg.Routes.HTTP = machine.Addr()
	})
	at := c.Leader()
	c.want(at, "root", createToken("zebra-ci", Operator, ""), 200)
	for _, name := range []string{"zebra-key", "zebra.2nd", "shared", "shop.a", "shop.b"} {
		c.want(at, "zebra-ci", "PUT /v1/secrets/"+name+" zebra", 200)
	}
	c.want(at, "zebra-ci", "PUT /v1/supervisors/zebra "+otherApp, 200)
	c.want(at, "root", "PUT /v1/supervisors/shop "+ownApp, 200)
	c.want(at, "root", createToken("shop-ci", Operator, `, "scope": {"apps": ["shop", "shop-pr-*"], "data": true}`), 200, `"shared"`)
	c.want(at, "root", createToken("shop-eyes", Viewer, `, "scope": {"apps": ["shop"], "logs": true}`), 200)
	return c
}

// send returns the status, the headers and the body of the response to "METHOD PATH [BODY]". It ends a stream early.
func (c *tokenCluster) send(at sup.NodeName, token, request string, headers ...string) (status int, text string) {
	parts := append(strings.SplitN(request, " ", 3), "")
	r, w := httptest.NewRequest(parts[0], parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	_, pattern := c.handlers[at].(*gate).mux.Handler(r)
	for _, header := range slices.Concat(headers, headersFor(pattern, parts[2]), []string{"Authorization: Bearer " + token}) {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	if wantsStream(r.Header.Get("Accept")) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		c.handlers[at].ServeHTTP(flushHook{w, cancel}, r.WithContext(ctx))
	} else {
		c.handlers[at].ServeHTTP(w, r)
	}
	return w.Code, fmt.Sprint(w.Header(), w.Body)
}

type flushHook struct {
	http.ResponseWriter
	flushed func()
}

func (f flushHook) Flush() { f.flushed() }

// outside returns everything that a request of a limited token must not change.
func (c *tokenCluster) outside() (state string) {
	for _, path := range strings.Fields(`supervisors/zebra/manifest supervisors/zebra/history supervisors/zebra/children
		supervisors/zebra/children/job/schedule events?path=zebra names notify cluster`) {
		_, text := c.send(c.Leader(), "root", "GET /v1/"+path)
		_, text, _ = strings.Cut(text, "{")
		text, _, _ = strings.Cut(text, `"next"`)
		text, _, _ = strings.Cut(text, `"retained_in_use"`)
		state += text + "\n"
	}
	leader := c.Node(c.Leader())
	secrets, err := leader.Secrets(c.Context())
	expect.NoError(c, err)
	for _, s := range secrets {
		if !strings.HasPrefix(s.Name, "shop.") {
			state += fmt.Sprintln(s.Name, s.Version)
		}
	}
	nodes, err := leader.Nodes(c.Context())
	expect.NoError(c, err)
	for _, n := range nodes {
		state += fmt.Sprintln(n.Name, n.Status, n.Drained, n.Incarnation)
	}
	tokens, err := backend.Of(leader).Authority().List(c.Context())
	expect.NoError(c, err)
	return state + fmt.Sprintln(len(tokens), "tokens")
}

// moreRequests add the parameters through which forwarding.txt does not name an app.
const moreRequests = `GET /v1/access-log?supervisor=shop
GET /v1/backups/history?name=shop/data
POST /v1/backups/run?name=shop/data
POST /v1/backups/restore {"volume": "shop/data"}
GET /v1/usage?supervisor=shop
GET /v1/usage?supervisor=shop&child=cmd&history=true
GET /v1/schedules?supervisor=shop
GET /v1/endpoints?supervisor=shop
GET /v1/endpoints?format=prometheus
GET /v1/children?limit=1&consistency=stale
GET /v1/supervisors?consistency=stale
GET /v1/secrets?limit=1
GET /v1/supervisors/shop/children/cmd/logs?node=n1&all_nodes=true
GET /v1/supervisors/shop%2Fsub/children
GET /v1/nodes/n2
GET /v1/nodes/n3
GET /metrics`

func TestLimitedTokenLearnsAndChangesNothingOfAnotherApp(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	table, err := os.ReadFile("testdata/forwarding.txt")
	expect.NoError(t, err)
	requests := strings.Split(moreRequests, "\n")
	for row := range strings.Lines(string(table)) {
		if outcome, request, _ := strings.Cut(strings.TrimSpace(row), " "); outcome != "" && outcome != "#" {
			requests = append(requests, request)
		}
	}
	c := startWithTwoApps(t, 3, 1)
	lists := strings.Fields("supervisors children schedules endpoints events ports problems secrets volumes backups usage")
	for _, path := range lists {
		c.await(c.Leader(), "root", "GET /v1/"+path, 200, marker) // otherwise its absence would prove nothing
	}
	before := c.outside()
	for _, at := range []sup.NodeName{c.Leader(), c.Follower()} {
		for _, token := range []string{"shop-eyes", "shop-ci"} {
			for _, path := range lists {
				c.want(at, token, "GET /v1/"+path, 200)
			}
			g := c.handlers[at].(*gate)
			unsent := maps.Clone(g.routes)
			for _, request := range requests {
				_, pattern := g.mux.Handler(httptest.NewRequest(strings.Fields(request)[0], strings.Fields(request)[1], nil))
				delete(unsent, pattern)
				c.checkConfined(at, token, request)
				if class := g.routes[pattern].class.name; class == ofCluster.name || class == "" {
					c.want(at, token, request, 403)
				}
			}
			for pattern := range unsent {
				t.Errorf("no request has tried %s", pattern)
			}
			c.want(at, "root", "PUT /v1/supervisors/shop "+ownApp, 200) // the token has removed it
			if _, text := c.send(at, token, "GET /v1/events", "Accept: text/event-stream"); strings.Contains(text, marker) ||
				!strings.Contains(text, "shop") {
				t.Errorf("the stream of events of %s at %s is %s", token, at, text)
			}
		}
	}
	for _, request := range append(requests, "GET /v1/supervisors/zebra") {
		if status, text := c.send("a1", "shop-ci", request); status < 400 || strings.Contains(text, marker) {
			t.Errorf("an agent answers %s with %d %s", request, status, text)
		}
	}
	if after := c.outside(); after != before {
		t.Errorf("the tokens have changed the rest of the cluster from\n%s\nto\n%s", before, after)
	}
}

// checkConfined sends a request about the token's own app, and then about the other app and about none.
func (c *tokenCluster) checkConfined(at sup.NodeName, token, request string) {
	c.Helper()
	if status, text := c.send(at, token, request); strings.Contains(strings.ToLower(text), marker) {
		c.Errorf("%s at %s as %s reveals the other app: %d %s", request, at, token, status, text)
	}
	about := func(app string) string {
		return strings.NewReplacer("shop.test", "shop.test", "shop", app, "/secrets/key", "/secrets/"+app+"-key").Replace(request)
	}
	if about(marker) == request || strings.Contains(request, "/manifests/parse") {
		return
	}
	status, existing := c.send(at, token, about(marker))
	_, missing := c.send(at, token, about("ghost"))
	if status != http.StatusForbidden || strings.ReplaceAll(existing, marker, "ghost") != missing {
		c.Errorf("%s at %s as %s: got %d %s, want the refusal that a missing app gets: %s",
			about(marker), at, token, status, existing, missing)
	}
}

func TestLimitedTokenWorksWithinItsApps(t *testing.T) {
	t.Parallel()
	c := startWithTwoApps(t, 1, 0)
	withSecret := func(name string) string { return strings.Replace(ownApp, `"shared"`, `"`+name+`"`, 1) }
	for _, step := range []struct {
		token, request string
		status         int
		words          string
	}{
		{"shop-ci", "GET /v1/me", 200, `"apply-manifest"`},
		{"shop-ci", "PUT /v1/supervisors/shop?dry_run=true " + ownApp, 200, "which another app uses"},
		{"shop-ci", "PUT /v1/supervisors/shop " + withSecret("shop.a"), 200, ""},
		{"shop-ci", `POST /v1/supervisors/shop/rollback?dry_run=true {"revision": 1}`, 200, ""},
		{"shop-ci", `POST /v1/supervisors/shop/rollback {"revision": 1}`, 200, ""},
		{"shop-ci", `POST /v1/supervisors/shop/sets/set/scale?dry_run=true {"count": 1}`, 200, ""},
		{"shop-ci", "PUT /v1/supervisors/shop?dry_run=true " + withSecret("zebra-key"), 403, "secrets"},
		{"shop-ci", "PUT /v1/supervisors/shop " + withSecret("zebra-key"), 403, "secrets"},
		{"shop-ci", "PUT /v1/secrets/shop.c value", 200, ""},
		{"shop-ci", "PUT /v1/secrets/shared value", 403, "shared"},
		{"shop-ci", "POST /v1/supervisors/shop-pr-1/secrets value", 200, "shop-pr-1."},
		{"shop-ci", "GET /v1/secrets?limit=2&after=shop-pr-1.9999", 200, `"next":"shop.b"`},
		{"shop-ci", "GET /v1/supervisors/shop%2F..%2Fzebra/children/cmd/logs?node=n1", 403, ""},
		{"shop-ci", "GET /v1/supervisors/shop/children/..%2F..%2Fzebra%2Fcmd/logs?node=n1", 403, ""},
		{"shop-ci", "DELETE /v1/volumes/shop/data?copy=aaaaaaaaaaaa", 404, "volume_not_found"},
		{"shop-ci", `POST /v1/backups/restore {"volume": "shop/data"}`, 409, "set up"},
		{"shop-ci", `POST /v1/backups/restore {"volume": "shop-pr-1/data", "from": "shop/data"}`, 409, "set up"},
		{"shop-ci", `POST /v1/backups/restore {"volume": "shop/data", "from": "zebra/zebra-data"}`, 403, ""},
		{"shop-ci", `POST /v1/backups/restore {"volume": "zebra/zebra-data", "from": "shop/data"}`, 403, ""},
		{"shop-ci", `POST /v1/backups/restore {"all": true}`, 403, ""},
		{"shop-ci", "POST /v1/backups/run?name=state", 403, ""},
		{"shop-ci", "POST /v1/backups/cancel", 403, ""},
		{"shop-ci", "GET /openapi.json", 200, "x-supnode-class"},

		{"shop-eyes", "GET /v1/supervisors/shop/children/job", 200, phrase.Redacted},
		{"shop-eyes", "GET /v1/supervisors/shop/children/job/logs", 200, ""},
		{"shop-eyes", "GET /v1/access-log?supervisor=shop", 200, ""},
		{"shop-eyes", "GET /v1/supervisors/shop/manifest", 403, "role"},
		{"shop-eyes", "POST /v1/supervisors/shop/restart", 403, "role"},

		{"root", "PUT /v1/supervisors/shop " + strings.Replace(ownApp, `"user": "auto", `, "", 1), 200, "shop is locked"},
		{"root", "GET /v1/tokens", 200, `"locked"`},
		{"shop-ci", "GET /v1/me", 200, `"locked"`},
		{"shop-ci", "GET /v1/supervisors/shop/children/job/logs", 200, ""},
		{"shop-ci", "PUT /v1/supervisors/shop " + ownApp, 403, "can only read"},
		{"shop-ci", `POST /v1/supervisors/shop/children/job/exec {"command": ["/bin/sh"]}`, 403, "can only read"},
		{"shop-ci", `POST /v1/backups/restore {"volume": "shop/data"}`, 403, "can only read"},

		{"root", createToken("x", Admin, `, "scope": {"apps": ["shop"]}`), 400, "admin"},
		{"root", createToken("x", Viewer, `, "scope": {"apps": []}`), 400, "apps"},
	} {
		c.want("n1", step.token, step.request, step.status, step.words)
	}
}

func TestLimitedTokenHasItsOwnIdempotencyKeys(t *testing.T) {
	t.Parallel()
	c := startWithTwoApps(t, 1, 0)
	for _, step := range [][2]string{{"root", "shared"}, {"shop-ci", "shop.a"}, {"shop-ci", "shop.a"}} {
		status, text := c.send("n1", step[0], "PUT /v1/secrets/"+step[1]+" value", "Idempotency-Key: k")
		if status != http.StatusOK || !strings.Contains(text, `"version":2`) {
			t.Errorf("a put of %s by %s: got %d %s, want version 2", step[1], step[0], status, text)
		}
	}
}

// The leader does not rely on a gate: it looks the token up, and reads the app from the command.
func TestLeaderChecksForwardedRequestsOfLimitedTokens(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := startWithTwoApps(t, 3, 1)
	ctx, cancel := context.WithTimeout(rpc.ForClient(t.Context(), rpc.Client{Token: "shop-ci", Role: Operator}), time.Minute)
	defer cancel()
	var other sup.Spec
	expect.NoError(t, json.Unmarshal([]byte(otherApp), &other))
	isRefused := func(what any, err error) {
		t.Helper()
		if p, _ := err.(*sup.Problem); p == nil || p.Code != sup.CodeForbidden {
			t.Errorf("%+v: got %v, want a refusal", what, err)
		}
	}
	stop := fsm.Command{StopChild: &fsm.StopChild{Key: sup.Key{Supervisor: "zebra", Child: "set.1"}}}
	_, err := backend.Of(c.Node(c.Leader())).Do(t.Context(), stop, "recorded")
	expect.NoError(t, err)
	for _, at := range []sup.NodeName{c.Leader(), c.Follower(), "a1"} {
		n := backend.Of(c.Node(at))
		_, err := n.Do(ctx, stop, "recorded")
		isRefused("a retry", err)
		for _, cmd := range []fsm.Command{
			{ApplyManifest: &fsm.ApplyManifest{Spec: other}}, {Drain: &fsm.Drain{Node: "n1"}},
			{ApplyManifest: &fsm.ApplyManifest{
				Spec: sup.Spec{Name: "shop"}, Scale: &fsm.Scale{Set: sup.Key{Supervisor: "zebra", Child: "set"}},
			}},
			{ChangeTokens: &fsm.ChangeTokens{Revoke: "root"}}, {BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: stop.StopChild.Key}}},
		} {
			_, err := n.Do(ctx, cmd, "")
			isRefused(cmd, err)
		}
		for _, q := range []backend.Query{
			{Kind: backend.QueryChanges, Manifest: &other}, {Kind: backend.QueryChild, Name: "zebra-name"},
			{Kind: backend.QueryChildren, Supervisor: "zebra", Stale: true}, {Kind: backend.QueryNames},
		} {
			_, err := n.Read(ctx, q)
			isRefused(q, err)
		}
	}
	_, err = backend.Of(c.Node("a1")).Read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: "shop"})
	isRefused("a read of its own app through an agent, which has no gate for it", err)
}

func TestInsecureNodePortExcludesLimitedTokens(t *testing.T) {
	t.Parallel()
	c := startWithTokens(t, 1, 0, func(cfg *node.Config) { cfg.RPC.Insecure = true })
	c.want("n1", "root", createToken("x", Viewer, `, "scope": {"apps": ["shop"]}`), 409, "rpc.insecure")
}

func headersFor(pattern, body string) []string {
	switch {
	case strings.HasSuffix(pattern, "/connect"):
		return []string{"Connection: Upgrade", "Upgrade: supnode-tunnel"}
	case strings.HasSuffix(pattern, "/exec"):
		return []string{"Connection: Upgrade", "Upgrade: supnode-console"}
	case body != "" && !json.Valid([]byte(body)):
		return []string{"Content-Type: application/octet-stream"}
	}
	return nil
}

// The app is locked, because no command with user: auto can run here. Its token still reads it.
func TestLimitedTokenGetsTheUsageOfItsApps(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := startWithTokens(t, 1, 0)
	for _, app := range []string{"shop", "shop2", "pr-1"} {
		c.want("n1", "root", "PUT /v1/supervisors/"+app+` {"children": [{"id": "a", "command": "/bin/sleep", "args": [1000]}]}`, 200)
	}
	c.want("n1", "root", createToken("eyes2", Viewer, `, "scope": {"apps": ["shop", "pr-*", "pr-1", "missing"]}`), 200)
	c.await("n1", "root", "GET /v1/usage", 200, `"commands":3`)
	c.want("n1", "eyes2", "GET /v1/usage?limit=1&sort=name", 200, `"commands":2`, `"pr-1"`)
}
