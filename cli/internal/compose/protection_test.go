package compose

import (
	"fmt"
	"strings"
	"testing"
)

func TestRouteNeverDropsTheProtectionOfLabels(t *testing.T) {
	const (
		router     = "traefik.http.routers.a."
		middleware = "traefik.http.middlewares."
		uses       = router + "middlewares: "
		host       = router + "rule: 'Host(`a.test`)', "
	)
	labels := func(text string) string { return "labels: {" + text + "}" }
	for fields, want := range map[string]string{
		labels(host + uses + "m, " + middleware + "m.basicAuth.users: 'me:hunter2'"):              router + "middlewares",
		labels(uses + "'gzip,m@docker', " + middleware + "m.ipallowlist.sourcerange: 10.0.0.0/8"): router + "middlewares",
		labels(uses + "login@file"): router + "middlewares",
		labels(uses + "c, " + middleware + "c.chain.middlewares: 'gzip,sso'"): router + "middlewares",
		labels(uses + "c, " + middleware + "c.chain.middlewares: c"):          router + "middlewares",
		labels(router + "entrypoints: vpn"):                                   router + "entrypoints",
		labels(router + "tls.options: mtls@file"):                             router + "tls.options",
		labels(router + "rule: 'Host(`a.test`) && ClientIP(`10.0.0.0/8`)'"):   router + "rule",
		labels(router + "rule: 'Host(`a.test`) && PathPrefix(`/public`)'"):    router + "rule",
		labels("traefik.frontend.auth.basic: 'me:hunter2'"):                   "traefik.frontend.auth.basic",
		labels("caddy: a.test, caddy.basic_auth.me: hunter2"):                 "caddy.basic_auth.me",
		labels("caddy_1: a.test, caddy_1.import: private"):                    "caddy_1.import",
		labels("caddy: a.test, 'caddy.@out': not remote_ip 10.0.0.0/8"):       "caddy.@out",
		"deploy: {" + labels(uses+"sso") + "}":                                router + "middlewares",
		"label_file: labels.env":                                              router + "middlewares",
		"environment: {VIRTUAL_HOST: a.test, NETWORK_ACCESS: internal}":       "network_access",
		"env_file: app.env": "network_access",

		labels(host + router + "entrypoints: 'web,websecure', " + router + "tls.certresolver: le"): "",
		labels(uses + "c, " + middleware + "c.chain.middlewares: gzip"):                            "",
		labels(host + "traefik.http.routers.b.rule: 'PathPrefix(`/ws`)'"):                          "",
		labels("traefik.enable: 'false', " + uses + "sso"):                                         "",
		labels("caddy: auth.test, caddy.reverse_proxy: '{{upstreams 80}}', caddy.encode: gzip"):    "",
		labels("org.opencontainers.image.authors: me"):                                             "",
	} {
		convert := func(extension string) error {
			proxy := "proxy: {image: x, " + labels(middleware+"gzip.compress: 'true', "+middleware+"sso.forwardauth.address: a") + "}"
			_, err := convertText(t, "services: {"+proxy+", a: {image: x, expose: [80], "+fields+", x-supnode: {"+extension+"}}}", Known{},
				"labels.env", router+"middlewares=sso", "app.env", "NETWORK_ACCESS=internal")
			return err
		}
		err := convert("route: a.test")
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s with a route: got %v, want a refusal that names %q", fields, err, want)
		}
		for _, extension := range []string{"", "route: a.test, accept: [proxy-labels]"} {
			if err := convert(extension); err != nil {
				t.Errorf("%s with x-supnode: {%s}: %v", fields, extension, err)
			}
		}
	}
}
