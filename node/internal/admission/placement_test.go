package admission

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// newWorldOfTwo adds an empty node n2 to a world in which n1 has a child.
func newWorldOfTwo(t *testing.T) *world {
	w := newWorld(t)
	w.do(apply(sup.Spec{Name: "other", Children: []sup.ChildSpec{{ID: "a", Behavior: "actor"}}}.WithDefaults()))
	w.do(fsm.Command{Register: &fsm.Register{
		Node: "n2", ID: "id2", Addr: "127.0.0.1:7102", Level: format.Version, Behaviors: []string{"actor", "exec"},
	}})
	return w
}

func TestNewAppWithAVolumeGetsTheLeastLoadedHome(t *testing.T) {
	const db = `{"id": "db", "command": "/db", "volumes": ["data"]}`
	for members, want := range map[string]sup.NodeName{
		`"children": [` + db + `, {"id": "web", "command": "/web"}]`:                                  "n2",
		`"children": [{"id": "web", "command": "/web"}]`:                                              "n1",
		`"selector": "local_first", "children": [` + db + `]`:                                         "n1",
		`"children": [` + db + `, {"id": "a", "behavior": "actor"}]`:                                  "n1",
		`"children": [{"id": "db", "command": "/db", "volumes": ["bound"]}]`:                          "n1",
		`"children": [` + db + `, {"id": "web", "command": "/web", "reserve": {"memory": "600MiB"}}]`: "n1", // n2 has no capacity
	} {
		w := newWorldOfTwo(t)
		w.do(bind("bound", "n1"))
		cmd := w.manifestOf(members)
		cmd.ApplyManifest.Home = "n1"
		if r := w.checker().Admit(t.Context(), cmd, Submit); r.Problem != nil || r.Command.ApplyManifest.Home != want {
			t.Errorf("%s: the home is %s, %v; want %s", members, r.Command.ApplyManifest.Home, r.Problem, want)
		}
	}
}

func TestReaderRunsBesideTheWriterOfItsHostPath(t *testing.T) {
	const (
		pinned  = `{"id": "app", "image": "app", "volumes": ["/srv/up:/up"], "selector": {"node": "n2"}}`
		implied = `{"id": "app", "image": "app", "volumes": ["/srv/up:/up"]}`
		stored  = `{"id": "app", "image": "app", "volumes": ["/srv/up:/up", "data:/data"]}`
		reader  = `{"id": "static", "image": "app", "network": "private", "volumes": ["/srv/up/public:/www:ro"%s}`
	)
	for _, c := range []struct {
		writer, reader string
		want           sup.NodeName
	}{
		{pinned, `], "count": 2`, "n2"},
		{pinned, `], "schedule": {"every": "1h"}`, "n2"},
		{implied, `], "count": 2`, "n2"},
		{stored, `], "count": 2`, "n2"},
		{pinned, `], "selector": "spread"`, ""},
		{pinned, `], "per_node": true`, ""},
		{pinned, `], "shared_paths": ["/srv"]`, ""},
		{pinned, `, "cache:/cache"]`, ""},
		{`{"id": "app", "image": "app", "volumes": ["/srv/upper:/up"]}`, `]`, ""},
	} {
		w := newWorldOfTwo(t)
		children := fmt.Sprintf(reader, c.reader) + ", " + c.writer
		r := w.checker().Admit(t.Context(), w.manifestOf(`"children": [`+children+`]`), Submit)
		nodes := map[sup.ChildID]sup.NodeName{}
		for _, d := range declarations(&r.Command.ApplyManifest.Spec) {
			nodes[d.key.Child] = d.selector.Node
		}
		if r.Problem != nil || nodes["static"] != c.want || c.want != "" && nodes["app"] != c.want {
			t.Errorf("%s: the pins are %v, %v; want the reader's to be %q", children, nodes, r.Problem, c.want)
		}
	}

	w := newWorldOfTwo(t)
	w.deploy(w.manifestOf(`"children": [` + fmt.Sprintf(reader, `], "count": 2`) + `]`)) // the world places them on n1
	w.wantRefusal("a reader that runs elsewhere", w.manifestOf(`"children": [`+fmt.Sprintf(reader, `], "count": 2`)+", "+pinned+`]`),
		"runs on n1", "`selector: {node: n2}`", "`shared_paths: [/srv/up/public]`")
}

func TestApplyTellsThatAReaderLosesItsOtherNodes(t *testing.T) {
	const writer = `{"id": "app", "image": "app", "volumes": ["/srv/up:/up"], "selector": {"node": "n1"}}`
	for _, c := range []struct {
		count                  string
		wasDeployed, isWarning bool
	}{{`, "count": 3`, false, true}, {"", true, true}, {"", false, false}} {
		w := newWorldOfTwo(t)
		reader := `{"id": "static", "image": "app", "network": "private", "volumes": ["/srv/up:/www:ro"]` + c.count + `}`
		if c.wasDeployed {
			w.deploy(w.manifestOf(`"children": [` + reader + `]`))
		}
		both := `"children": [` + reader + ", " + writer + `]`
		warns := func() bool {
			r := w.checker().Admit(t.Context(), w.manifestOf(both), DryRun)
			return strings.Count(fmt.Sprint(r.Warnings), "`shared_paths: [/srv/up]`") == 1
		}
		if got := warns(); got != c.isWarning {
			t.Errorf("%+v: the first apply warns = %t", c, got)
		}
		if w.deploy(w.manifestOf(both)); warns() {
			t.Errorf("%+v: the second apply warns too", c)
		}
	}
}
