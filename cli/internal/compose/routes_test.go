package compose

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	router     = "traefik.http.routers.a."
	second     = "traefik.http.routers.b."
	middleware = "traefik.http.middlewares."
	uses       = router + "middlewares: "
	host       = router + "rule: 'Host(`a.test`)', "
)

// hash is written as in a Compose file.
var hash = "$$2y$$05$$hunter2" + strings.Repeat("a", 46)

func labels(text string) string { return "labels: {" + text + "}" }

// routeOf converts a project whose service a has the fields. It returns the route of a as JSON, or the refusal.
func routeOf(t *testing.T, fields string, o Options) (*Result, string) {
	_, _ = convertText(t, "", Known{}, "labels.env", router+"middlewares=sso", "app.env", "NETWORK_ACCESS=internal")
	other := labels(middleware + "gzip.compress: 'true', " + middleware + "sso.forwardauth.address: a")
	text := "name: p\nnetworks: {proxy: {external: true}}\nservices: {other: {image: x, " + other + "}, a: {image: x, " + fields + "}}"
	o.Files = []File{{"compose.yaml", []byte(text)}}
	r, err := must(Load(t.Context(), o)).Convert(Known{})
	if err != nil {
		return nil, "refused: " + err.Error()
	}
	var manifest sup.Spec
	must(0, json.Unmarshal(r.Manifest, &manifest))
	return r, string(must(json.Marshal(manifest.Children[0].Route)))
}

const proxied = "networks: [default, proxy], expose: [80], "

func TestLabelsBecomeARoute(t *testing.T) {
	const plain = `{"hosts":["a.test"],"port":80`
	for _, c := range []struct{ fields, want string }{
		{labels(host + router + "entrypoints: 'web,websecure', " + router + "tls.certresolver: le"), plain + "}"},
		{labels(host + "traefik.http.services.a.loadBalancer.server.port: 81"), `"port":81}`},
		{labels(host + "traefik.http.services.a.loadbalancer.sticky.cookie.name: s"), `"sticky":true`},
		{labels(router + "rule: '(Host(`a.test`) || Host(`B.test`)) && PathPrefix(`/api/`)'"),
			`["a.test","b.test"],"path":"/api"`},
		{labels(router + "rule: 'Host(\"a.test\", \"b.test\")'"), `["a.test","b.test"],"port"`},
		{labels(host + second + "rule: 'Host(`a.test`) && PathPrefix(`/ws`)'"), plain + "}"},
		{labels(host + uses + "c, " + middleware + "c.chain.middlewares: gzip@docker"), `"compress":true`},
		{labels(host + uses + "m, " + middleware + "m.ipAllowList.sourceRange: '10.0.0.0/8, ::1'"),
			`"allow":["10.0.0.0/8","::1"]`},
		{labels(host + uses + "m, " + middleware + "m.basicauth.users: 'me:" + hash + "'"), `"password":"p.a.users"`},
		{labels(host + uses + "m, " + middleware + "m.headers.customResponseHeaders.x-robots-tag: no"),
			`"headers":{"X-Robots-Tag":"no"}`},
		{labels(host + uses + "m, " + middleware + "m.headers.stsSeconds: 9, " + middleware + "m.headers.stsPreload: true"),
			"max-age=9; preload"},
		{labels(host + second + "rule: 'Host(`a.test`)', " + second + "entrypoints: web, " + second + "middlewares: https@file"),
			plain + "}"},

		{labels("caddy: 'a.test, https://b.test', caddy.reverse_proxy: '{{upstreams 82}}', caddy.encode: gzip"),
			`"b.test"],"port":82,"compress"`},
		{labels("caddy_1: a.test, caddy_1.basic_auth.Me: '" + hash + "', caddy_1.header.-Server: ''"),
			`"p.a.users","headers":{"Server":""}`},
		{"environment: {VIRTUAL_HOST: 'a.test,b.test', VIRTUAL_PORT: 81, VIRTUAL_ENV: /venv}",
			`["a.test","b.test"],"port":81}`},

		{labels(host + uses + "m, " + middleware + "m.stripprefix.prefixes: /a"),
			"cannot do what " + middleware + "m.stripprefix.prefixes"},
		{labels(host + "traefik.http.services.a.loadbalancer.server.scheme: https"),
			"cannot do what traefik.http.services.a"},
		{labels(router + "rule: 'HostRegexp(`.+`)'"), "choose one with --route a=HOST:PORT"},
		{labels(router + "rule: 'Host(`a.test`) || PathPrefix(`/a`)'"), "choose one with --route"},
		{labels(router + "rule: 'Host(`$UNSET`)'"), "the variable UNSET is not set"},
		{labels(host + "traefik.enable: 'false'"), "no label names a host"},
	} {
		fields, want := c.fields, c.want
		if _, got := routeOf(t, proxied+fields, Options{}); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
		if _, got := routeOf(t, proxied+fields, Options{Accept: []string{"networks"}}); got != "null" {
			t.Errorf("%s in a project that accepts networks: got %s, want no route", fields, got)
		}
	}
}

func TestRouteNeverDropsTheProtectionOfLabels(t *testing.T) {
	basicAuth := host + uses + "m, " + middleware + "m.basicAuth."
	allowList := host + uses + "m, " + middleware + "m.ipallowlist."
	for fields, want := range map[string]string{
		labels(basicAuth + "users: 'me:" + hash + "'"): `"password":"p.a.users"`,
		labels(allowList + "sourcerange: 10.0.0.0/8"):  `"allow":["10.0.0.0/8"]`,

		labels(basicAuth + "users: 'me:$$apr1$$hunter2'"):                     "m.basicAuth.users protects a",
		labels(basicAuth + "users: 'me:hunter2'"):                             "m.basicAuth.users protects a",
		labels(basicAuth + "users: ''"):                                       "m.basicAuth.users protects a",
		labels(basicAuth + "usersfile: /users"):                               "m.basicAuth.usersfile protects a",
		labels("caddy: a.test, caddy.basic_auth.me: hunter2"):                 "caddy.basic_auth.me protects a",
		labels(allowList + "sourcerange: ''"):                                 "m.ipallowlist.sourcerange may restrict",
		labels(allowList + "ipstrategy.depth: 1"):                             "ipstrategy.depth may restrict",
		labels(host + uses + "login@file"):                                    router + "middlewares may restrict",
		labels(uses + "c, " + middleware + "c.chain.middlewares: 'gzip,sso'"): "sso.forwardauth.address may restrict",
		labels(uses + "c, " + middleware + "c.chain.middlewares: c"):          "c.chain.middlewares may restrict",
		labels(host + router + "entrypoints: vpn"):                            router + "entrypoints may restrict",
		labels(host + router + "tls.options: mtls@file"):                      router + "tls.options may restrict",
		labels(router + "rule: 'Host(`a.test`) && ClientIP(`10.0.0.0/8`)'"):   router + "rule may restrict",
		labels(router + "rule: 'Host(`a.test`) && !PathPrefix(`/admin`)'"):    router + "rule may restrict",
		labels("traefik.frontend.auth.basic: 'me:hunter2'"):                   "traefik.frontend.auth.basic may restrict",
		labels("caddy_1: a.test, caddy_1.import: private"):                    "caddy_1.import may restrict",
		labels("caddy: a.test, caddy.tls.client_auth.mode: require"):          "client_auth.mode may restrict",
		labels("caddy: a.test, 'caddy.@out': not remote_ip 10.0.0.0/8"):       "caddy.@out may restrict",
		"deploy: {" + labels(uses+"sso") + "}":                                "may restrict",
		"label_file: labels.env":                                              "may restrict",
		"label_file: missing.env":                                             "label_file may restrict",
		"environment: {VIRTUAL_HOST: a.test, NETWORK_ACCESS: internal}":       "NETWORK_ACCESS may restrict",
		"env_file: app.env":                                                   "NETWORK_ACCESS may restrict",

		labels(host + second + "rule: 'Host(`a.test`) && PathPrefix(`/admin`)', " + second + "middlewares: m, " +
			middleware + "m.basicauth.users: 'me:" + hash + "'"): second + "rule may restrict",
	} {
		for way, c := range map[string]struct {
			fields string
			flags  proxylabels.Flags
		}{
			"an external network": {fields: proxied},
			"x-supnode":           {fields: "expose: [80], x-supnode: {route: b.test}, "},
			"--route":             {flags: proxylabels.Flags{"a": {Hosts: []string{"b.test"}, Port: 80}}},
		} {
			_, got := routeOf(t, c.fields+fields, Options{Routes: c.flags})
			if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
				t.Errorf("%s with %s: got %s, want %s", fields, way, got, want)
			}
		}
		if _, got := routeOf(t, fields, Options{}); got != "null" {
			t.Errorf("%s without a route or an external network: got %s, want no route", fields, got)
		}
		_, got := routeOf(t, proxied+"x-supnode: {route: b.test}, "+fields, Options{Accept: []string{"proxy-labels"}})
		if isWaived := strings.Contains(want, "may restrict"); isWaived == strings.Contains(got, want) {
			t.Errorf("%s with proxy-labels accepted: got %s", fields, got)
		}
	}
}

// A machine that lacks .env must not deploy the site without its protection.
func TestUnsetVariableDoesNotOpenAWrittenRoute(t *testing.T) {
	const refusal = "the variable UNSET is not set"
	for _, c := range []struct{ fields, want string }{
		{labels(host + uses + "$UNSET"), refusal},
		{"labels: ['" + router + "middlewares=gzip,${UNSET}']", refusal},
		{labels(host + uses + "c, " + middleware + "c.chain.middlewares: $UNSET"), refusal},
		{labels(host + router + "entryPoints: $UNSET"), refusal},
		{labels(router + "rule: 'Host(`$UNSET`)'"), `{"hosts":["b.test"]`},
	} {
		_, got := routeOf(t, "expose: [80], x-supnode: {route: b.test}, "+c.fields, Options{})
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.fields, got, c.want)
		}
	}
}

func TestWrittenRouteCompletesTheLabels(t *testing.T) {
	protected := labels(host + uses + "m, " + middleware + "m.basicauth.users: 'me:$$apr1$$hunter2'")
	prefixed := labels(router + "rule: 'Host(`a.test`, `b.test`) && PathPrefix(`/api`)'")
	for _, c := range []struct {
		fields, flag, want string
		needsConfirmation  bool
	}{
		{fields: protected + ", x-supnode: {route: {password: mine}}", want: `{"hosts":["a.test"],"port":80,"password":"mine"}`},
		{fields: protected + ", x-supnode: {route: {password: 'off'}}", want: "basicauth.users may restrict"},
		{fields: prefixed + ", x-supnode: {route: c.test}", want: router + "rule may restrict"},
		{fields: prefixed, want: `["a.test","b.test"],"path":"/api","port":80`, needsConfirmation: true},
		{fields: prefixed, flag: "a=b.test:81", want: `["a.test","b.test"],"path":"/api","port":81`},
		{fields: prefixed, flag: "a=c.test", want: `["c.test"],"path":"/api","port":80`},
		{fields: prefixed, flag: "typo=c.test", want: `--route names "typo"`},
		{fields: labels(host + uses + "m, " + middleware + "m.ipwhitelist.sourcerange: '::1'"), want: `"allow"`},
	} {
		var o Options
		if c.flag != "" {
			must(0, o.Routes.Set(c.flag))
		}
		r, got := routeOf(t, proxied+c.fields, o)
		if !strings.Contains(got, c.want) || r != nil && len(r.Unconfirmed) > 0 != c.needsConfirmation {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// FuzzRule checks that a rule yields a route only with hosts that it names.
func FuzzRule(f *testing.F) {
	for _, rule := range []string{"Host(`a.test`)&&(PathPrefix(`/a`)||Path(`/b`))", "Host()", "a.b(`c`)", "!Host(`a`)", "Host(1)+"} {
		f.Add(rule)
	}
	f.Fuzz(func(t *testing.T, rule string) {
		fields := labels(fmt.Sprintf("%srule: %+q", router, strings.ReplaceAll(strings.ToValidUTF8(rule, ""), "$", "$$")))
		r, got := routeOf(t, proxied+fields, Options{})
		if r != nil && (got == "null" || !strings.Contains(strings.ToLower(rule), "host")) {
			t.Errorf("the rule %q yields the route %s, want a refusal or a route for its hosts", rule, got)
		}
	})
}

func TestNetworksAlsoSeparateAnInactiveService(t *testing.T) {
	const text = "networks: {back: {}}\nservices: {db: {image: x, networks: [back]}, tool: {image: x, profiles: [tools]}}"
	var manifest sup.Spec
	must(0, json.Unmarshal(must(convertText(t, text, Known{})).Manifest, &manifest))
	if db := manifest.Children[0]; len(manifest.Children) != 2 || string(db.FlatCommand.Networks) != `["back"]` {
		t.Errorf("the children are %s, want db in the network back and tool", must(json.Marshal(manifest.Children)))
	}
}
