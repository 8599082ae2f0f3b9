package yamlfile

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestFromJSON(t *testing.T) {
	got, err := FromJSON([]byte(`{"name":"web","children":[{"id":"no","args":["-p","80"],"n":9007199254740993,"env":{},"x":null}]}`))
	const want = `name: web
children:
  - id: "no"
    args: [-p, "80"]
    "n": 9007199254740993
    env: {}
    x: null
`
	if err != nil || string(got) != want {
		t.Errorf("got %v\n%s", err, got)
	}
}

func FuzzFromJSONRoundTrip(f *testing.F) {
	for _, s := range []string{"", "0660", "22:22", "1e3", "~", "<<", "a: b #c", "set -e\n  run 'x'\n\n", " a\n", "\x00\u0085\u2028😀", "5s", `"\`, strings.Repeat("a  b ", 60)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		s = strings.ToValidUTF8(s, "")
		in, _ := json.Marshal(map[string][]string{s: {s}})
		text, err := FromJSON(in)
		if err != nil {
			t.Fatal(err)
		}
		file, err := Parse("f", text)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		var out map[string][]string
		if err := json.Unmarshal(file.JSON(), &out); err != nil || len(out[s]) != 1 || out[s][0] != s {
			t.Errorf("%q became %s via\n%s", s, file.JSON(), text)
		}
	})
}
