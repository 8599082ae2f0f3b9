package supervisor

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/phrase"
)

func publishingSpec(children string) (Spec, []FieldError, error) {
	var s Spec
	if err := json.Unmarshal([]byte(`{"name":"shop","children":[`+children+`]}`), &s); err != nil {
		return s, nil, err
	}
	s, wrong := s.Prepared()
	return s, wrong, nil
}

const webFields = `"id":"web","command":"/bin/web","port":8000,"count":2`

func TestPublishForms(t *testing.T) {
	for _, form := range []string{`80`, `"80"`, `"127.0.0.1:80"`, `{"listen":80}`, `[80]`, `[{"listen":"127.0.0.1:080","nodes":[]}]`} {
		s, wrong, err := publishingSpec(`{` + webFields + `,"publish":` + form + `}`)
		switch {
		case err != nil || wrong != nil:
			t.Errorf("publish %s is invalid: %v, %v", form, wrong, err)
		case !reflect.DeepEqual(s.Children[1].Publish, Publish{{Listen: "127.0.0.1:80"}}):
			t.Errorf("publish %s became %+v, want only the address 127.0.0.1:80", form, s.Children[1].Publish)
		}
	}
	for _, form := range []string{`true`, `1.5`, `{"listen":80,"node":"n1"}`, `[[80]]`} {
		if _, _, err := publishingSpec(`{` + webFields + `,"publish":` + form + `}`); err == nil || !strings.Contains(err.Error(), phrase.PublishForms) {
			t.Errorf("%s: got %v", form, err)
		}
	}
}

func TestPublishValidation(t *testing.T) {
	const db = `"id":"db","command":"/bin/db"`
	for children, want := range map[string]string{
		`{` + webFields + `,"publish":70000}`:                                                                 "children[0].publish[0].listen",
		`{` + webFields + `,"publish":"example.com:80"}`:                                                      "children[0].publish[0].listen",
		`{` + webFields + `,"publish":8001}`:                                                                  "children[0].publish[0].listen",
		`{` + webFields + `,"publish":[80,"0.0.0.0:80"]}`:                                                     "children[0].publish[1].listen",
		`{` + webFields + `,"publish":{"listen":80,"nodes":["N 1"]}}`:                                         "children[0].publish[0].nodes[0]",
		`{` + webFields + `,"publish":80},{` + db + `,"port":9000,"publish":80}`:                              "children[1].publish[0].listen",
		`{` + db + `,"port":9000,"publish":8001},{` + webFields + `}`:                                         "children[1].port",
		`{` + db + `,"publish":{"listen":80,"port":80}}`:                                                      "children[0].publish[0].listen",
		`{"id":"a","behavior":"counter","publish":{"listen":80,"port":81}}`:                                   "children[0].publish",
		`{"id":"a","supervisor":{},"publish":{"listen":80,"port":81}}`:                                        "children[0].publish",
		`{` + db + `,"labels":{"a":"b"}}`:                                                                     "children[0].labels",
		`{` + webFields + `,"labels":{"a-b":"c"}}`:                                                            "children[0].labels",
		`{` + webFields + `,"labels":{"__address__":"c"}}`:                                                    "children[0].labels.__address__",
		`{"id":"a.1","command":"/a","port":1,"publish":80},{"id":"a.3","command":"/a","port":3,"publish":80}`: "",
	} {
		_, wrong, err := publishingSpec(children)
		switch {
		case err != nil:
			t.Errorf("parsing %s: %v", children, err)
		case want == "" && wrong != nil:
			t.Errorf("preparing %s: got the errors %v, want none", children, wrong)
		case want != "" && (len(wrong) != 1 || wrong[0].Location != want):
			t.Errorf("preparing %s: got the errors %v, want one at %q", children, wrong, want)
		}
	}
}

func TestPublishAndLabelsChangeWithoutRestart(t *testing.T) {
	from, _, _ := publishingSpec(`{` + webFields + `}`)
	to, _, _ := publishingSpec(`{` + webFields + `,"publish":80,"labels":{"team":"shop"}}`)
	changes := from.Diff(to)
	if len(changes) != 2 || changes[0].Action != ChangeSet || changes[1].Action != ChangeSet || changes[0].Child != "web" {
		t.Errorf("adding publish and labels made the changes %+v, want each set once for web", changes)
	}
}

func FuzzPublish(f *testing.F) {
	f.Add(`[80,{"listen":"[::]:80","nodes":["n1"]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		var p, again Publish
		if json.Unmarshal([]byte(text), &p) != nil {
			return
		}
		p = p.normalized()
		if err := json.Unmarshal(inJSON(p), &again); err != nil || !reflect.DeepEqual(p, again.normalized()) {
			t.Errorf("%+v became %+v, %v", p, again, err)
		}
	})
}
