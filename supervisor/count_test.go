package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func ids(s Spec) (all []string) {
	for _, c := range s.Children {
		all = append(all, string(c.ID))
		if c.Count != nil {
			all = append(all, "still counted")
		}
		if c.Supervisor != nil {
			all = append(all, fmt.Sprint(ids(*c.Supervisor)))
		}
	}
	return all
}

// A count expands to that many children. Changing it starts or stops the last ones and leaves the
// others alone.
func TestCount(t *testing.T) {
	manifest := func(n int) Spec {
		s, wrong := parse(t, fmt.Sprintf(`{"name": "pool", "children": [{"id": "a", "behavior": "x", "count": %d}, {"id": "b", "behavior": "x"},
			{"id": "s", "count": 2, "supervisor": {"children": [{"id": "c", "behavior": "x", "count": 2}]}}]}`, n)).Prepared()
		if len(wrong) > 0 {
			t.Fatalf("the manifest with count %d is invalid: %v", n, wrong)
		}
		return s
	}
	for n, want := range map[int]string{0: "[b", 1: "[a.1 b", 3: "[a.1 a.2 a.3 b"} {
		want += " s.1 [c.1 c.2] s.2 [c.1 c.2]]"
		if got := fmt.Sprint(ids(manifest(n))); got != want {
			t.Errorf("count %d expands to the children %s, want %s", n, got, want)
		}
	}
	for _, c := range []struct {
		from, to int
		want     string
	}{
		{2, 2, ""}, {2, 4, "reorder start a.3 start a.4"}, {4, 1, "stop a.4 stop a.3 stop a.2"},
	} {
		var got []string
		for _, ch := range manifest(c.from).Changes(manifest(c.to)) {
			got = append(got, strings.TrimSpace(string(ch.Action)+" "+string(ch.Child)))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("from %d to %d: %q, want %q", c.from, c.to, got, c.want)
		}
	}
}

func TestCountsAreBounded(t *testing.T) {
	long, large := strings.Repeat("x", MaxChildID-2), strings.Repeat("x", 9<<10)
	var many []string
	for i := range 10 {
		many = append(many, fmt.Sprintf(`{"id": "m%d", "behavior": "x", "count": 10000}`, i))
	}
	hundredThousand := strings.Join(many, ",")
	for manifest, want := range map[string]string{
		`{"children": [{"id": "a", "behavior": "x", "count": -1}]}`:                                                                                                     "children[0].count: -1 is not between 0 and 10000",
		`{"children": [{"id": "a", "behavior": "x", "count": 10001}]}`:                                                                                                  "children[0].count: 10001 is not between",
		`{"children": [{"id": "` + long + `", "behavior": "x", "count": 10}]}`:                                                                                          "children[0].id: the IDs of the 10 replicas",
		`{"children": [{"id": "a", "behavior": "x", "count": 1000, "args": ["` + large + `"]}]}`:                                                                        "children[0].count: the args of all replicas",
		`{"children": [` + hundredThousand + `]}`:                                                                                                                       "",
		`{"children": [` + hundredThousand + `, {"id": "more", "behavior": "x", "count": 1}]}`:                                                                          "children[10].count: the counts add up to more than 100000 children",
		`{"children": [{"id": "s", "count": 10000, "supervisor": {"children": [{"id": "a", "behavior": "x", "count": 10000}]}}]}`:                                       "children[0].supervisor.children[0].count: the counts add up",
		`{"children": [{"id": "s", "count": 10000, "supervisor": {"children": [{"id": "a", "behavior": "x", "args": ["` + large + `"]}]}}]}`:                            "children[0].supervisor.children[0].count: the args of all replicas",
		`{"children": [{"id": "s", "count": 10000, "supervisor": {"strategy": "simple_one_for_one", "child_template": {"behavior": "x", "args": ["` + large + `"]}}}]}`: "children[0].supervisor.child_template.count: the args of all replicas",
		`{"children": [{"id": "a.2", "behavior": "x"}, {"id": "a", "behavior": "x", "count": 2}]}`:                                                                      `children[0].id: id "a.2" conflicts with one of the 2 replicas of children[1]`,
		`{"children": [{"id": "a.3", "behavior": "x"}, {"id": "a", "behavior": "x", "count": 2}]}`:                                                                      "",
		`{"children": [{"id": "a.02", "behavior": "x"}, {"id": "a", "behavior": "x", "count": 2}]}`:                                                                     "",
		`{"strategy": "simple_one_for_one", "child_template": {"behavior": "x", "count": 2}}`:                                                                           "child_template.count: a template cannot have a count",
		`{"stop_order": "together", "strategy": "one_for_all"}`:                                                                                                         "stop_order: children of one_for_all depend on each other",
		`{"stop_order": "forward"}`: `stop_order: unknown value "forward"; use reverse or together`,
		`{"stop_order": "together", "strategy": "simple_one_for_one", "child_template": {"behavior": "x"}}`: "",
		`{"children": [{"id": "s", "supervisor": {"stop_order": "together", "strategy": "rest_for_one"}}]}`: "children[0].supervisor.stop_order: children of rest_for_one",
	} {
		_, wrong := parse(t, manifest).Prepared()
		got := ""
		if len(wrong) > 0 {
			got = wrong[0].Location + ": " + wrong[0].Message
		}
		switch {
		case len(wrong) > 1:
			t.Errorf("preparing %.120s: got the errors %v, want at most one", manifest, wrong)
		case want == "" && got != "" || !strings.HasPrefix(got, want):
			t.Errorf("preparing %.120s: got the error %q, want %q", manifest, got, want)
		}
	}
	n := 2
	if wrong := (ChildSpec{ID: "a", Behavior: "x", Count: &n}).Validate(); len(wrong) != 1 || wrong[0].Location != "count" {
		t.Errorf("a start_child with a count: %v", wrong)
	}
}

// Stating the default stop order explicitly is not a change.
func TestStopOrderIsSetting(t *testing.T) {
	var got []string
	for _, text := range []string{`{}`, `{"stop_order": "reverse"}`, `{"stop_order": "together"}`} {
		for _, c := range parse(t, `{}`).WithDefaults().Changes(parse(t, text).WithDefaults()) {
			b, _ := json.Marshal(c)
			got = append(got, string(b))
		}
	}
	if want := `[{"action":"set","fields":["stop_order"],"from":"reverse","to":"together"}]`; fmt.Sprint(got) != want {
		t.Errorf("changing stop_order made the changes %s, want %s", got, want)
	}
}
