package supervisor

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/fill"
)

func TestRouteRulesValidation(t *testing.T) {
	const route = `"command": "/b", "route": {"hosts": ["b.test"], `
	const below = `"command": "/b", "route": {"hosts": ["A.test"], "path": `
	const mapped = `"image": "b", "port": 81, "container_port": 80, "route": {"hosts": ["b.test"], `
	for child, want := range map[string]string{
		route + `"password": "users", "allow": ["192.0.2.7", "2001:db8::/32"], "compress": true}`: "",
		route + `"headers": {"Server": "", "X-XSS-Protection": 0, "X-B": true}}`:                  "",

		route + `"password": "anna:secret"}`:           "the name of a secret",
		route + `"password": ""}`:                      "password is empty",
		route + `"password": null}`:                    "password is empty",
		route + `"allow": []}`:                         "the list is empty",
		route + `"allow": null}`:                       "the list is empty",
		route + `"allow": ["office"]}`:                 "not an IP address",
		route + `"allow": ["fe80::1%eth0"]}`:           "not an IP address",
		route + `"headers": {"content-LENGTH": "1"}}`:  "how a response is transferred",
		route + `"headers": {"A": "b\r\nC: d"}}`:       "one line",
		route + `"headers": {"A": "b", "a": "c"}}`:     "listed twice",
		route + `"headers": {"A b": "c"}}`:             "not a header name",
		route + `"headers": {"A": ["b"]}}`:             "invalid route",
		below + `"/admin/api"}`:                        "a.test/admin/api would be open although a.test/admin is protected",
		below + `"/admin/api", "password": "off"}`:     "",
		below + `"/admin/api", "allow": ["10.0.0.1"]}`: "",
		below + `"/administrator"}`:                    "",
		below + `"/"}`:                                 "",

		route + `"password": "users"}, "publish": 8080`:                                             "",
		route + `"password": "off"}, "publish": "0.0.0.0:8080"`:                                     "",
		route + `"password": "users"}, "publish": "0.0.0.0:8080"`:                                   "without its password",
		route + `"allow": ["::1"], "port": 80}, "port": 80, "publish": "[::]:8080"`:                 "without its password",
		route + `"password": "users"}, "port": 80, "publish": {"listen": "10.0.0.1:1", "port": 80}`: "without its password",
		route + `"password": "users"}, "publish": {"listen": "0.0.0.0:2222", "port": 22}`:           "",
		mapped + `"password": "users"}`:                                                             "open on every address",
		mapped + `"password": "users", "port": 80}`:                                                 "open on every address",
		mapped + `"password": "users", "port": 90}`:                                                 "",
	} {
		const admin = `{"id": "a", "command": "/a", "route": {"hosts": ["a.test"], "path": "/admin/", "password": "users"}}`
		child := `{"id": "b", ` + child + `}`
		for _, children := range []string{admin + "," + child, child + "," + admin} {
			var spec Spec
			got := ""
			if err := json.Unmarshal([]byte(`{"name": "shop", "children": [`+children+`]}`), &spec); err != nil {
				got = err.Error()
			} else if _, errs := throughJSON(t, spec).Prepared(); errs != nil {
				got = fmt.Sprint(errs)
			}
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("the errors of %s are %q, want %q", children, got, want)
			}
		}
	}
}

// throughJSON returns a manifest as a node gets it from a client.
func throughJSON(t *testing.T, spec Spec) (received Spec) {
	if err := json.Unmarshal(inJSON(spec), &received); err != nil {
		t.Fatal(err)
	}
	return received
}

func TestNormalizedRouteKeepsEveryField(t *testing.T) {
	var r Route
	fill.All(&r, "1")
	if got := r.normalized(); !reflect.DeepEqual(got, &r) {
		t.Errorf("normalized() = %+v, want %+v", got, r)
	}
}

func TestAllowListSpellsIPv4InOneWay(t *testing.T) {
	got := fmt.Sprint(AllowList{"192.0.2.7", "::ffff:192.0.2.8", "::ffff:192.0.2.9/120", "10.1.2.3/8", "::1"}.Prefixes())
	if want := "[192.0.2.7/32 192.0.2.8/32 192.0.2.0/24 10.0.0.0/8 ::1/128]"; got != want {
		t.Errorf("Prefixes() = %s, want %s", got, want)
	}
}
