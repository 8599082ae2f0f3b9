package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestNamesOfSubSupervisors(t *testing.T) {
	n := Name("pool").Sub("db").Sub("deep.1")
	switch {
	case n != "pool/db/deep.1":
		t.Errorf(`Sub built the name %q, want "pool/db/deep.1"`, n)
	case n.Depth() != 3:
		t.Errorf("Depth() of %q = %d, want 3", n, n.Depth())
	case n.Valid():
		t.Errorf("Valid() of %q = true, want false because users cannot choose such a name", n)
	}
	if k, ok := n.Parent(); !ok || k != (Key{Supervisor: "pool/db", Child: "deep.1"}) {
		t.Errorf("the parent of %q is %v, %t", n, k, ok)
	}
	if k, ok := Name("pool").Parent(); ok {
		t.Errorf("pool is a child: %v", k)
	}
}

// tree returns a manifest with the given depth.
func tree(levels int) Spec {
	text := `{"children": [{"id": "w", "behavior": "x"}]}`
	for range levels - 1 {
		text = fmt.Sprintf(`{"children": [{"id": "s", "supervisor": %s}]}`, text)
	}
	var s Spec
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		panic(err)
	}
	return s
}

func TestTreesAreBounded(t *testing.T) {
	s := tree(MaxDepth).WithDefaults()
	switch errors := s.Validate(); {
	case len(errors) != 0:
		t.Errorf("Validate() of the deepest allowed tree = %v, want no errors", errors)
	case s.Levels() != MaxDepth || s.Supervisors() != MaxDepth:
		t.Errorf("the tree has %d levels and %d supervisors, want %d of each", s.Levels(), s.Supervisors(), MaxDepth)
	}
	wide := tree(MaxDepth).WithDefaults() // siblings do not add depth
	for i := range 2 * MaxDepth {
		c := wide.Children[0]
		c.ID, c.Restart = ChildID(fmt.Sprint("s", i)), []Restart{Permanent, Transient, Temporary}[i%3]
		wide.Children = append(wide.Children, c)
	}
	if errors := wide.Validate(); len(errors) != 0 {
		t.Errorf("Validate() of a wide tree = %v, want no errors", errors)
	}
	errors := tree(MaxDepth + 1).WithDefaults().Validate()
	if len(errors) != 1 || !strings.HasSuffix(errors[0].Location, ".supervisor") || !strings.Contains(errors[0].Message, "16 levels") {
		t.Errorf(`Validate() of a tree that is too deep = %v, want one error about "16 levels" at a supervisor`, errors)
	}
}

// Worker fields are rejected on a sub-supervisor, and each error says where the field belongs.
func TestSubSupervisorRejectsWorkerFields(t *testing.T) {
	for _, test := range []struct{ field, at, word string }{
		{`"restart": "always"`, "restart", "permanent"},
		{`"behavior": "x"`, "behavior", "mutually exclusive"},
		{`"args": [1]`, "args", "on its children"},
		{`"selector": "random"`, "selector", "supervisor.selector"},
		{`"backoff": {}`, "backoff", "on its children"},
		{`"require": {"zone": "a"}`, "require", "on its children"},
		{`"max_per_node": 1`, "max_per_node", "on its children"},
		{`"names": ["a"]`, "names", "on its children"},
		{`"shutdown_timeout": "1s"`, "shutdown_timeout", "on its children"},
		{`"init_timeout": "1s"`, "init_timeout", "on its children"},
		{`"shutdown_timeout": "infinity"`, "", ""}, // the implied value
	} {
		s := parse(t, fmt.Sprintf(`{"name": "pool", "children": [{"id": "db", "supervisor": {"children": []}, %s}]}`, test.field))
		errors := s.WithDefaults().Validate()
		switch {
		case test.at == "" && len(errors) == 0:
		case len(errors) != 1 || errors[0].Location != "children[0]."+test.at || !strings.Contains(errors[0].Message, test.word):
			t.Errorf("%s: %v", test.field, errors)
		}
	}
	errors := parse(t, `{"children": [{"id": "db", "supervisor": {"name": "db", "children": []}}]}`).WithDefaults().Validate()
	if len(errors) != 1 || errors[0].Location != "children[0].supervisor.name" || !strings.Contains(errors[0].Message, "SUP/ID") {
		t.Errorf("Validate() of a named sub-supervisor = %v, want one error about SUP/ID at its name", errors)
	}
}

// A sub-supervisor has the defaults of any supervisor, but its parent's selector and no timeouts of its own.
func TestDefaultsInTree(t *testing.T) {
	s := Spec{Selector: RoundRobin, Children: []ChildSpec{{ID: "db", Supervisor: &Spec{Children: []ChildSpec{{ID: "d1", Behavior: "x"}}}}}}
	c := s.WithDefaults().Children[0]
	switch {
	case c.Restart != Permanent:
		t.Errorf("the child of a sub-supervisor has restart %q by default, want %q", c.Restart, Permanent)
	case c.ShutdownTimeout != nil || c.InitTimeout != nil || c.Selector != nil:
		t.Errorf("the child of a sub-supervisor is %+v with defaults, want no timeouts and no selector", c)
	}
	sub := c.Supervisor
	switch {
	case sub.Strategy != OneForOne:
		t.Errorf("the sub-supervisor has the strategy %q by default, want %q", sub.Strategy, OneForOne)
	case sub.Selector != nil:
		t.Errorf("the sub-supervisor has the selector %v by default, want none", sub.Selector)
	case *sub.Intensity != DefaultIntensity:
		t.Errorf("the sub-supervisor has the intensity %+v by default, want %+v", *sub.Intensity, DefaultIntensity)
	case sub.Children[0].Restart != Permanent:
		t.Errorf("the nested worker has restart %q by default, want %q", sub.Children[0].Restart, Permanent)
	}
	if s.Children[0].Supervisor.Strategy != "" {
		t.Error("the manifest itself was changed")
	}
	if w := (Spec{Children: []ChildSpec{{ID: "db", Supervisor: &Spec{Children: []ChildSpec{{ID: "d1", Significant: true}}}}}}).Warnings(); len(w) != 1 ||
		!strings.Contains(w[0], `"db/d1"`) {
		t.Errorf(`Warnings() for a nested significant child = %q, want one that names "db/d1"`, w)
	}
}

func TestSubSupervisorsOfAWaitingAppWait(t *testing.T) {
	const worker, actor = `{"id": "w", "command": "/w"}`, `{"id": "a", "behavior": "a"}`
	for _, c := range []struct {
		top, sub, child string
		waits           bool
	}{
		{"", "", worker, true},
		{`"restart_intensity": {"max_restarts": 9, "exceeded": "wait"},`, "", worker, true},
		{`"restart_intensity": {"max_restarts": 9},`, "", worker, false},
		{"", `"restart_intensity": {"max_restarts": 9},`, worker, false},
		{`"restart_intensity": {"exceeded": "wait"},`, "", actor, false},
	} {
		text := fmt.Sprintf(`{"name": "app", %s "children": [{"id": "sub", "supervisor": {%s "children": [%s]}}]}`, c.top, c.sub, c.child)
		var s Spec
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		s, wrong := s.Prepared()
		if wrong != nil {
			t.Fatalf("%s: %v", text, wrong)
		}
		if got := s.Children[0].Supervisor.Intensity.Waits(); got != c.waits {
			t.Errorf("%s: the sub-supervisor waits: %t, want %t", text, got, c.waits)
		}
	}
}
