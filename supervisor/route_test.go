package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestRouteValidation(t *testing.T) {
	for route, want := range map[string]string{
		`"Shop.example.com"`:                                    "",
		`{"hosts": ["a.test"], "path": "/api/"}`:                "",
		`"A.test"`:                                              "a.test/ is already routed at children[0].route",
		`{"hosts": ["b.test", "b.test"]}`:                       "already routed",
		`{"hosts": ["a.test"], "path": "/x", "tls": "off"}`:     "different tls",
		`"*.example.com"`:                                       "not a host name",
		`"10.0.0.1"`:                                            "not a host name",
		`"b.test:443"`:                                          "not a host name",
		`{"path": "/"}`:                                         "needs 1 to 32 hosts",
		`{"hosts": ["b.test"], "path": "api"}`:                  "not a path prefix",
		`{"hosts": ["b.test"], "path": "/a/*"}`:                 "not a path prefix",
		`{"hosts": ["b.test"], "path": "/a/.."}`:                "not a path prefix",
		`{"hosts": ["b.test"], "response_timeout": "30s"}`:      "",
		`{"hosts": ["b.test"], "response_timeout": "infinity"}`: "use a positive duration",
		`{"hosts": ["b.test"], "port": 70000}`:                  "not between",
		`{"hosts": ["b.test"], "tls": "acme:b.test"}`:           "use acme, off, or the name of a secret",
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
