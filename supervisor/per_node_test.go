package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPerNodeValidation(t *testing.T) {
	const set = `{"id":"e","command":"/bin/e","per_node":true`
	for manifest, want := range map[string]string{
		`"children":[` + set + `,"port":9100,"require":{"disk":"ssd"}}]`:        "",
		`"children":[` + set + `,"count":2}]`:                                   "children[0].count",
		`"children":[` + set + `,"selector":"spread"}]`:                         "children[0].selector",
		`"children":[` + set + `,"names":["n"]}]`:                               "children[0].names",
		`"children":[` + set + `,"max_per_node":1}]`:                            "children[0].max_per_node",
		`"children":[` + set + `,"restart":"temporary"}]`:                       "children[0].restart",
		`"children":[` + set + `,"restart":"transient","ready":{"exit":true}}]`: "children[0].per_node",
		`"children":[` + set + `,"id":"` + strings.Repeat("e", 65) + `"}]`:      "children[0].id",
		`"children":[{"id":"e@n1","command":"/bin/e"}]`:                         "children[0].id",
		`"children":[` + set + `},{"id":"b","command":"/bin/b","after":["e"]}]`: "children[1].after[0]",
		`"strategy":"one_for_all","children":[` + set + `}]`:                    "children[0].per_node",
		`"children":[{"id":"s","supervisor":{"children":[` + set + `}]}}]`:      "children[0].supervisor.children[0].per_node",
		`"strategy":"simple_one_for_one","child_template":` + set + `,"id":""}`: "child_template.per_node",
	} {
		var s Spec
		if err := json.Unmarshal([]byte("{"+manifest+"}"), &s); err != nil {
			t.Fatalf("parsing {%s}: %v", manifest, err)
		}
		_, errs := s.Prepared()
		var got []string
		for _, e := range errs {
			got = append(got, e.Location)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want an error at %q", manifest, errs, want)
		}
	}
}
