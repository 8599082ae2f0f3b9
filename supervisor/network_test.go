package supervisor

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

const (
	privateDB = `"id":"db","image":"postgres","network":"private"`
	plainAPI  = `"id":"api","command":"/bin/api"`
)

func TestNetworkValidation(t *testing.T) {
	for _, c := range []struct{ children, want string }{
		{`{` + privateDB + `,"aliases":["postgres","db","DB.local"],"count":2}`, ""},
		{`{` + privateDB + `,"container_port":80,"ready":{"http":"/"},"publish":[80,{"listen":443,"port":443}]}`, ""},
		{`{"id":"db","image":"postgres","port":8080,"container_port":80,"publish":{"listen":443,"port":443}}`, ""},
		{`{` + plainAPI + `,"publish":80,"aliases":["a"],"ready":{"tcp":"127.0.0.1:${PORT}"},"liveness":{"http":"/health?all"}}`, ""},
		{`{` + privateDB + `,"port":5432}`, "children[0].port"},
		{`{` + plainAPI + `,"network":"private"}`, "children[0].network"},
		{`{"id":"db","image":"postgres","network":"bridge"}`, "children[0].network"},
		{`{"id":"db","image":"postgres","container_port":80,"publish":80}`, ""},
		{`{"id":"db","image":"postgres","aliases":["pg"],"publish":{"listen":5432,"port":5432}}`, ""},
		{`{"id":"db","image":"postgres","network":"host","aliases":["pg"]}`, "children[0].aliases"},
		{`{"id":"db","image":"postgres","network":"host","container_port":80}`, "children[0].container_port"},
		{`{"id":"db","image":"postgres","network":"internal","networks":["back","default"],"publish":{"listen":5432,"port":5432}}`, ""},
		{`{"id":"db","image":"postgres","network":"internal","port":5432}`, "children[0].port"},
		{`{"id":"db","image":"postgres","network":"internal","dns":["192.0.2.1"]}`, "children[0].dns"},
		{`{"id":"db","image":"postgres","network":"host","networks":["back"]}`, "children[0].networks"},
		{`{` + plainAPI + `,"networks":["back"]}`, "children[0].networks"},
		{`{` + privateDB + `,"networks":["a b"]}`, "children[0].networks"},
		{`{` + privateDB + `,"dns":["192.0.2.1","2001:db8::1"]}`, ""},
		{`{` + privateDB + `,"dns":["::ffff:127.0.0.1"]}`, "children[0].dns"},
		{`{` + privateDB + `,"dns":["fe80::1%a\nb"]}`, "children[0].dns"},
		{`{` + privateDB + `,"aliases":["a b"]}`, "children[0].aliases[0]"},
		{`{` + privateDB + `,"aliases":["a\n1.2.3.4 b"]}`, "children[0].aliases[0]"},
		{`{` + privateDB + `,"aliases":["localhost"]}`, "children[0].aliases[0]"},
		{`{` + privateDB + `,"aliases":["API"]},{` + plainAPI + `}`, "children[0].aliases[0]"},
		{`{` + privateDB + `,"aliases":["a"]},{` + plainAPI + `,"port":80,"aliases":["a"]}`, "children[1].aliases[0]"},
		{`{` + plainAPI + `,"aliases":["a"]}`, "children[0].aliases"},
		{`{` + plainAPI + `,"publish":80,"env":{"PORT":"1"}}`, "children[0].port"},
		{`{` + plainAPI + `,"publish":80,"secrets":{"PORT":"a"}}`, "children[0].secrets.PORT"},
		{`{` + privateDB + `,"ready":{"http":"/health"}}`, "children[0].ready.http"},
		{`{` + plainAPI + `,"port":80,"ready":{"http":"/a b"}}`, "children[0].ready.http"},
	} {
		_, wrong, err := publishingSpec(c.children)
		switch {
		case err != nil:
			t.Errorf("parsing %s: %v", c.children, err)
		case c.want == "" && wrong != nil:
			t.Errorf("preparing %s: got the errors %v, want none", c.children, wrong)
		case c.want != "" && (len(wrong) != 1 || wrong[0].Location != c.want):
			t.Errorf("preparing %s: got the errors %v, want one at %q", c.children, wrong, c.want)
		}
	}
}

func onlyChild(t *testing.T, fields string) ChildSpec {
	t.Helper()
	s, wrong, err := publishingSpec(`{` + fields + `}`)
	if err != nil || wrong != nil {
		t.Fatalf("the child with %s is invalid: %v, %v", fields, wrong, err)
	}
	return s.Children[0]
}

func TestPrivateContainerGetsItsContainerPort(t *testing.T) {
	c := onlyChild(t, privateDB+`,"container_port":5432,"publish":80,"args":["-p${PORT}"]`)
	switch a, _ := c.spawned(); {
	case c.AssignsPort():
		t.Error("AssignsPort() = true for a private container with container_port, want false")
	case len(a.Env) != 1 || a.Env["PORT"] != "5432":
		t.Errorf("the environment is %v, want only PORT=5432", a.Env)
	case a.Args[0] != "-p5432":
		t.Errorf("the argument -p${PORT} became %q, want -p5432", a.Args[0])
	}
}

func TestPublishRestartsOnlyToAssignAPort(t *testing.T) {
	without, with, moved := onlyChild(t, plainAPI), onlyChild(t, plainAPI+`,"publish":80`), onlyChild(t, plainAPI+`,"publish":81`)
	if got := without.Differing(with); !slices.Equal(got, []string{"port"}) {
		t.Errorf("adding publish changes %q", got)
	}
	if got := with.Differing(moved); got != nil {
		t.Errorf("another published port changes %q", got)
	}
}

func TestNamesAndAssignedPortsNeedVersion5(t *testing.T) {
	for fields, want := range map[string]int{
		privateDB: 5, plainAPI + `,"publish":80`: 5, plainAPI + `,"port":81,"ready":{"http":"/"}`: 5,
		plainAPI + `,"port":81,"aliases":["a"]`: 5, plainAPI + `,"port":81,"publish":80`: 4,
	} {
		if got, field := format.Needs(onlyChild(t, fields)); got != want {
			t.Errorf("%s needs version %d for %s", fields, got, field)
		}
	}
}

func TestMappedPortBehindLoopbackIsReported(t *testing.T) {
	const mapped = `"id":"db","image":"postgres","port":15432,"container_port":5432`
	for fields, want := range map[string]bool{
		mapped + `,"publish":5432`: true, mapped + `,"publish":"0.0.0.0:5432"`: false, mapped: false,
		privateDB + `,"container_port":5432,"publish":5432`: false, plainAPI + `,"port":81,"publish":80`: false,
	} {
		if got := strings.Join(onlyChild(t, fields).Warnings(), "\n"); strings.Contains(got, "remove port") != want {
			t.Errorf("%s: got %q", fields, got)
		}
	}
}
