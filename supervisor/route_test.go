package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

func TestRouteValidation(t *testing.T) {
	for route, want := range map[string]string{
		`"Shop.example.com"`:                                     "",
		`{"hosts": ["a.test"], "path": "/api/"}`:                 "",
		`"A.test"`:                                               "a.test/ is already routed at children[0].route",
		`{"hosts": ["b.test", "b.test"]}`:                        "already routed",
		`{"hosts": ["a.test"], "path": "/x", "tls": "off"}`:      "different tls",
		`"*.example.com"`:                                        "cannot obtain a certificate for the wildcard",
		`{"hosts": ["*.a.test"], "tls": "cert"}`:                 "",
		`{"hosts": ["b.*.test"], "tls": "off"}`:                  "not a host name",
		`{"hosts": ["*"], "tls": "off"}`:                         "not a host name",
		`{"hosts": ["b.test"], "redirect_from": ["WWW.b.test"]}`: "",
		`{"hosts": ["b.test"], "redirect_from": ["A.test"]}`:     "already routed",
		`{"hosts": ["b.test"], "redirect_from": ["b.test"]}`:     "already routed",
		`{"hosts": ["*.b.test"], "redirect_from": ["b.test"]}`:   "must not be a wildcard",
		`"10.0.0.1"`:                                            "not a host name",
		`"b.test:443"`:                                          "not a host name",
		`{"path": "/"}`:                                         "needs 1 to 32 hosts",
		`{"hosts": ["b.test"], "path": "api"}`:                  "not a path prefix",
		`{"hosts": ["b.test"], "path": "/a/*"}`:                 "not a path prefix",
		`{"hosts": ["b.test"], "path": "/a/.."}`:                "not a path prefix",
		`{"hosts": ["b.test"], "port": 70000}`:                  "not between",
		`{"hosts": ["b.test"], "tls": "acme:b.test"}`:           "use acme, off, or the name of a secret",
		`{"hosts": ["b.test"], "response_timeout": "30s"}`:      "",
		`{"hosts": ["b.test"], "response_timeout": "infinity"}`: "use a positive duration",
	} {
		var spec Spec
		if err := json.Unmarshal(fmt.Appendf(nil, `{"name": "shop", "children": [{"id": "a", "command": "/a", "port": 1, "route": "a.test"},
			{"id": "b", "command": "/b", "port": 2, "count": 2, "route": %s}]}`, route), &spec); err != nil {
			t.Fatal(err)
		}
		if errs := spec.Validate(); (len(errs) == 0) != (want == "") || !strings.Contains(fmt.Sprint(errs), want) {
			t.Errorf("route %s: %v; want %q", route, errs, want)
		}
	}
}

func TestWildcardHostNeedsAnUpgradedCluster(t *testing.T) {
	for host, want := range map[string]int{"a.test": 5, "*.a.test": 6} {
		if got, place := format.Needs(ChildSpec{Route: &Route{Hosts: []string{host}}}); got != want {
			t.Errorf("%s needs version %d for %s, want %d", host, got, place, want)
		}
	}
}

func TestProbeHeaderValidation(t *testing.T) {
	for probe, want := range map[string]string{
		`{"http": "/", "headers": {"Host": "a.test:80", "X-Token": 7}}`: "",
		`{"tcp": "a:1", "headers": {"A": "b"}}`:                         "only to http probes",
		`{"http": "/", "headers": {"A:": "b"}}`:                         "not a header name",
		`{"http": "/", "headers": {"A": "b\r\nC: d"}}`:                  "must be one line",
		`{"http": "/", "headers": {"host": "https://a.test"}}`:          "not a host name",
	} {
		for _, field := range []string{"ready", "liveness"} {
			_, errs := ParseExecArgs([]json.RawMessage{fmt.Appendf(nil, `{"command": "/a", %q: %s}`, field, probe)})
			if (len(errs) == 0) != (want == "") || !strings.Contains(fmt.Sprint(errs), want) {
				t.Errorf("%s %s: %v; want %q", field, probe, errs, want)
			}
		}
	}
}
