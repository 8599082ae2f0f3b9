package yamlfile

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	sup "github.com/supnode/supnode/supervisor"
)

type sample struct {
	Name   string            `yaml:"name"`
	Count  int               `yaml:"count"`
	On     bool              `yaml:"on"`
	Wait   *sup.Duration     `yaml:"wait"`
	Part   float64           `yaml:"part"`
	Tags   map[string]string `yaml:"tags"`
	Nested struct {
		Key string `yaml:"key"`
	} `yaml:"nested"`
	List []struct {
		ID   string            `json:"id"`
		Args []json.RawMessage `json:"args"`
		Sel  *sup.Selector     `json:"selector"`
	} `yaml:"list"`
}

func TestDecodeReadsYAMLAndJSON(t *testing.T) {
	for name, src := range map[string]string{
		"yaml":  "name: a\ncount: 3\non: true\nwait: 5s\ntags: {zone: a}\nnested:\n  key: |\n    two\n    lines\nlist:\n- id: x\n  args: [{command: /bin/sh, n: 1.5, deep: [null, <&>]}, \"s\"]\n  selector: {node: n2}\n",
		"json":  `{"name":"a","count":3,"on":true,"wait":"5s","tags":{"zone":"a"},"nested":{"key":"two\nlines\n"},"list":[{"id":"x","args":[{"command":"/bin/sh","n":1.5,"deep":[null,"<&>"]},"s"],"selector":{"node":"n2"}}]}`,
		"alias": "name: &n a\ncount: 3\non: true\nwait: 5s\ntags: &t {zone: *n}\nnested: {key: \"two\\nlines\\n\"}\nlist:\n- id: x\n  args: [{command: /bin/sh, n: 1.5, deep: [null, <&>]}, \"s\"]\n  selector: {node: n2}\n",
	} {
		t.Run(name, func(t *testing.T) {
			f, err := Parse("f", []byte(src))
			if err != nil {
				t.Fatal(err)
			}
			var got sample
			if err := f.Decode(&got); err != nil {
				t.Fatal(err)
			}
			if got.Name != "a" || got.Count != 3 || !got.On || *got.Wait != 5e9 || got.Tags["zone"] != "a" || got.Nested.Key != "two\nlines\n" {
				t.Errorf("got %+v", got)
			}
			want := []string{`{"command":"/bin/sh","n":1.5,"deep":[null,"<&>"]}`, `"s"`}
			var args []string
			for _, a := range got.List[0].Args {
				args = append(args, string(a))
			}
			if diff := cmp.Diff(want, args); diff != "" {
				t.Error(diff)
			}
			if got.List[0].Sel.Node != "n2" {
				t.Errorf("selector %+v", got.List[0].Sel)
			}
		})
	}
}

func TestNumbersMayHaveFraction(t *testing.T) {
	for src, want := range map[string]float64{"part: 1.5": 1.5, "part: 3": 3, "part: 18446744073709551615": 1 << 64, "part: 1e3": 1000, "part: 99999999999999999999": 1e20, "part: -2": -2} {
		f, err := Parse("f", []byte(src))
		if err != nil {
			t.Fatal(err)
		}
		var got sample
		if err := f.Decode(&got); err != nil || got.Part != want {
			t.Errorf("%s: %v, %v", src, got.Part, err)
		}
	}
}

// A JSON file is YAML too, and its numbers reach the cluster as they are written.
func TestNumbersKeepTheirSpelling(t *testing.T) {
	const src = `{"args":[1,-7,1.50,1e5,2E-3,99999999999999999999,0.1234567890123456789,"1e5","7"]}`
	f, err := Parse("f", []byte(src))
	if err != nil {
		t.Fatal(err)
	}
	if got := string(f.JSON()); got != src {
		t.Errorf("%s\nbecame %s", src, got)
	}
}

func TestErrorsHaveLocations(t *testing.T) {
	for _, c := range []struct{ name, src, want string }{
		{"unknown key with a near one", "name: a\ncuont: 3\n", `f:2:1: unknown key "cuont"; did you mean "count"?`},
		{"unknown key far from all", "zzzzzz: 1\n", `f:1:1: unknown key "zzzzzz"; known keys: name, count, on, wait, part, tags, nested, list`},
		{"unknown nested key", "nested: {kee: x}\n", `f:1:10: unknown key "kee" in nested; did you mean "key"?`},
		{"unknown key in a list", "list:\n  - id: x\n  - idd: y\n", `f:3:5: unknown key "idd" in list[1]; did you mean "id"?`},
		{"number for text", "name: 12\n", `f:1:7: name must be text, and 12 is the number 12; put it in quotes`},
		{"text for a number", "count: many\n", `f:1:8: count must be a whole number, not the text "many"`},
		{"a number beyond all", "count: 99999999999999999999\n", `f:1:8: count: 99999999999999999999 is too large`},
		{"a number below all", "count: -99999999999999999999\n", `f:1:8: count: -99999999999999999999 is too large`},
		{"a long number for text", "name: 99999999999999999999\n", `f:1:7: name must be text, and 99999999999999999999 is the number 99999999999999999999; put it in quotes`},
		{"a power for a number", "count: 1e3\n", `f:1:8: count must be a whole number, not the number 1e3`},
		{"a part beyond all", "part: 1e999\n", `f:1:7: part: 1e999 is too large`},
		{"fraction for a number", "count: 1.5\n", `f:1:8: count must be a whole number, not the number 1.5`},
		{"text for a boolean", "on: yes\n", `f:1:5: on must be true or false, not the text "yes"`},
		{"list for text", "name: [a]\n", `f:1:7: name must be text, not a list`},
		{"text for a list", "list: a\n", `f:1:7: list must be a list, not the text "a"`},
		{"list for a mapping", "nested: []\n", `f:1:9: nested must be a mapping (key: value), not a list`},
		{"list for tags", "tags: []\n", `f:1:7: tags must be a mapping (key: value), not a list`},
		{"bad duration", "wait: 5 seconds\n", `f:1:7: "5 seconds" is not a duration; use a value such as "250ms", "5s" or "infinity"`},
		{"list for a duration", "wait: []\n", `f:1:7: wait must be text, not a list`},
		{"bad selector", "list: [{id: x, selector: nearest}]\n", `f:1:26: unknown selector "nearest": a selector is "local_first", "round_robin", "least_loaded", "random", "spread", {"node": NAME}, {"node": NAME, "fallback": "least_loaded"} or {"custom": NAME}`},
		{"a number for a selector", "list: [{id: x, selector: 7}]\n", `f:1:26: invalid selector 7: a selector is "local_first", "round_robin", "least_loaded", "random", "spread", {"node": NAME}, {"node": NAME, "fallback": "least_loaded"} or {"custom": NAME}`},
		{"a list as the file", "- a\n", `f:1:1: the file must be a mapping (key: value), not a list`},
		{"a key twice", "name: a\nname: b\n", `f:2:1: key "name" is already defined at line 1`},
		{"syntax", "name: [a\n", `f:1:7: this is not valid YAML: did not find expected ',' or ']'`},
		{"tab", "nested:\n\tkey: x\n", `f:2:1: this is not valid YAML: found character that cannot start any token; indent with spaces, not tabs`},
		{"no space behind a colon", "name: a\ncount:3\n", `f:2:1: this is not valid YAML: could not find expected ':'; add a space after the colon, as in name: web`},
		{"no space behind any colon", "name:a\ncount:3\n", `f:1:1: add a space after the colon, as in name: web`},
		{"another column", "nested:\n  key: x\n wait: 5s\n", `f:3:2: this is not valid YAML: did not find expected key; check the indentation, and quote text that contains ": " or quotes`},
		{"a template", "name: {{ .Name }}\n", `f:1:8: keys must be strings; quote this one; templates are not expanded, and text with braces needs quotes`},
		{"Markdown", "```yaml\nname: a\n```\n", `f:1:1: this is not valid YAML: found character that cannot start any token; remove the Markdown code fences`},
		{"a merge", "<<<<<<< ours\nname: a\n=======\nname: b\n>>>>>>> theirs\n", `f:2:5: this is not valid YAML: mapping values are not allowed in this context; the file has an unresolved merge conflict`},
		{"a path of Windows", `name: "C:\Users\x"`, `f:1:12: this is not valid YAML: did not find expected hexadecimal number; use single quotes or double each backslash`},
		{"two documents", "name: a\n---\nname: b\n", `f:3:1: a second document begins here; this file must contain only one`},
		{"a part that is no mapping", "x-a: &x [1]\n<<: *x\n", `f:2:5: << needs a mapping, such as *common, or a list of mappings`},
		{"text for a part", "part: half\n", `f:1:7: part must be a number, not the text "half"`},
		{"number as a key", "1: a\n", `f:1:1: keys must be strings; quote this one`},
		{"unknown alias", "name: *x\n", `f:1:7: this is not valid YAML: unknown anchor 'x' referenced`},
		{"an alias of itself", "list: &x [*x]\n", `f:1:11: anchor &x is not defined before this alias`},
		{"infinity", "count: .inf\n", `f:1:8: .inf is not a finite number`},
		{"not text", "name: \xff\n", `f:1:7: this is not UTF-8 text; save the file as UTF-8`},
		{"a tag", "name: !!str 1\n", `f:1:7: YAML tags are not supported; quote text that begins with !`},
		{"nested too deeply", "name: " + strings.Repeat("[", 200) + strings.Repeat("]", 200), `f:1:107: the document is nested deeper than 100 levels`},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, err := Parse("f", []byte(c.src))
			if err == nil {
				var s sample
				err = f.Decode(&s)
			}
			var errs Errors
			if !errors.As(err, &errs) {
				t.Fatalf("want Errors, got %v", err)
			}
			one := *errs[0]
			one.Excerpt = ""
			if got := one.Error(); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestErrorsAreInFileOrder(t *testing.T) {
	f, err := Parse("f", []byte("nam: a\ncount: x\nnested: {key: 1}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var s sample
	want := `f:1:1: unknown key "nam"; did you mean "name"?
    1 | nam: a
      | ^
f:2:8: count must be a whole number, not the text "x"
    2 | count: x
      |        ^
f:3:15: nested.key must be text, and 1 is the number 1; put it in quotes
    3 | nested: {key: 1}
      |               ^`
	if diff := cmp.Diff(want, f.Decode(&s).Error()); diff != "" {
		t.Error(diff)
	}
}

func TestAliasBombIsRejected(t *testing.T) {
	src := "a0: &a0 [x]\n"
	for i := 1; i < 20; i++ {
		p := string(rune('a' + i - 1))
		if i == 1 {
			p = "a0"
		} else {
			p = "v" + p
		}
		src += "v" + string(rune('a'+i)) + ": &v" + string(rune('a'+i)) + " [" + strings.Repeat("*"+p+",", 9) + "*" + p + "]\n"
	}
	_, err := Parse("f", []byte(src))
	if err == nil || !strings.Contains(err.Error(), "values") {
		t.Fatalf("got %v", err)
	}
}

func TestExcerptEscapesTerminalControls(t *testing.T) {
	_, err := Parse("f", []byte("a: \"\x1b[2J\": b\n"))
	if err == nil || !strings.Contains(err.Error(), "a: \"\ufffd[2J\"") {
		t.Errorf("got %q", err)
	}
}

func TestErrorfFindsNearestLocation(t *testing.T) {
	f, err := Parse("f", []byte("children:\n  - id: a\n    restart: x\n  -\n    id: b\n"))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"children[0].restart":  "f:3:14: m",
		"children[0].selector": "f:2:5: m",
		"children[1]":          "f:5:5: m",
		"children[7].id":       "f:1:1: m",
		"name":                 "f:1:1: m",
	} {
		e := f.Errorf(path, "m")
		e.Excerpt = ""
		if e.Error() != want {
			t.Errorf("%s: got %s, want %s", path, e, want)
		}
	}
	if !f.Has("children[1].id") || f.Has("children[1].restart") || f.Has("x") {
		t.Error("Has is wrong")
	}
}

func TestLongLineIsTrimmedAroundError(t *testing.T) {
	f, err := Parse("f", []byte("name: a\ntags: {"+strings.Repeat("k: v, ", 0)+strings.Repeat(" ", 300)+"zone: [1]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var s sample
	lines := strings.Split(f.Decode(&s).Error(), "\n")
	if len(lines) != 3 || len(lines[1]) > 140 {
		t.Fatalf("%q", lines)
	}
	if at := strings.Index(lines[2], "^"); lines[1][at] != '[' {
		t.Errorf("the caret is below %q:\n%s\n%s", lines[1][at], lines[1], lines[2])
	}
}

func TestEmptyFile(t *testing.T) {
	for _, src := range []string{"", "# only a comment\n", "---\n"} {
		f, err := Parse("f", []byte(src))
		if err != nil {
			t.Fatal(err)
		}
		var s sample
		if err := f.Decode(&s); err != nil {
			t.Error(err)
		}
		if got := string(f.JSON()); got != "null" {
			t.Errorf("JSON is %s", got)
		}
	}
}

// Plain scalars remain strings, even in flow collections.
func TestColonsInLists(t *testing.T) {
	for src, want := range map[string]string{
		"{a: [:80, 10.0.0.1:80, ::1, 8080:80, 12:30:45, http://h:1/x?t=a:b, --l=:8]}": `{"a":[":80","10.0.0.1:80","::1","8080:80","12:30:45","http://h:1/x?t=a:b","--l=:8"]}`,
		"{a: [b: 1, \"c\":2, 'd': 3, \"e:f\", {g:4, h: i:j}], k: [l:m]}":              `{"a":[{"b":1},{"c":2},{"d":3},"e:f",{"g":4,"h":"i:j"}],"k":["l:m"]}`,
		"a: it's [\nb: |\n  \"don't\n  [\nc: {d: [e:f]} # '[\ng: {h: [i:j]}":          `{"a":"it's [","b":"\"don't\n[\n","c":{"d":["e:f"]},"g":{"h":["i:j"]}}`,
		"%YAML 1.2\n---\na: >-\n\nb: {c: [d:e]}":                                      `{"a":"","b":{"c":["d:e"]}}`,
	} {
		f, err := Parse("f", []byte(src))
		if err != nil {
			t.Errorf("%s: %v", src, err)
		} else if got := string(f.JSON()); got != want {
			t.Errorf("%s\nbecame %s\nwant   %s", src, got, want)
		}
	}
}

// Anchors and merge keys share values within a file.
func TestAnchorsAndMergeKeys(t *testing.T) {
	const src = `x-common: &common {a: 1, env: {b: 2}}
x-more: &more
  c: 3
  a: 4
list:
- <<: *common
  a: 5
- {<<: [*common, *more], d: 6}
`
	f, err := Parse("f", []byte(src))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(f.JSON()), `{"list":[{"a":5,"env":{"b":2}},{"d":6,"a":1,"env":{"b":2},"c":3}]}`; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
	if e := f.Errorf("list[1].c", "m"); e.Line != 3 {
		t.Errorf("%s", e)
	}
}

func TestMultipleDocuments(t *testing.T) {
	files, err := ParseAll("f", []byte("%YAML 1.2\n---\na: &x 1\n---\n# none\n--- # again\nb: 2\nc: [d]\n...\n---\n---\n"))
	if err != nil || len(files) != 2 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	if got := string(files[0].JSON()) + string(files[1].JSON()); got != `{"a":1}{"b":2,"c":["d"]}` {
		t.Error(got)
	}
	if e := files[1].Errorf("c[0]", "m"); e.Line != 8 {
		t.Errorf("%s", e)
	}
	if _, err := ParseAll("f", []byte("a: &x 1\n---\nb: *x\n")); err == nil {
		t.Error("an anchor is visible outside its document")
	}
}

func FuzzParse(f *testing.F) {
	f.Add("a: [1, {b: c}]\n")
	f.Add("{\"a\": \"\\u00e4\"}")
	f.Fuzz(func(t *testing.T, src string) {
		file, err := Parse("f", []byte(src))
		if err != nil {
			return
		}
		if !json.Valid(file.JSON()) {
			t.Errorf("%q became %s", src, file.JSON())
		}
		var s sample
		_ = file.Decode(&s)
	})
}

// Encodings and line endings either leave the meaning unchanged or give an error that names the
// cause.
func TestEncodingsAndLineEndings(t *testing.T) {
	const clean = `{"name":"pool","children":[{"id":"w","behavior":"exec","args":[{"command":"a","args":["8080","1.10","True","0x1F","x // y"],"env":{"A":"1_000"}},"5"]}]}`
	yaml := "name: pool\nchildren:\n  - id: w\n    behavior: exec\n    args:\n      - command: a\n        args: [8080, 1.10, True, 0x1F, x // y]\n        env: {A: 1_000}\n      - 5\n"
	for how, src := range map[string]string{
		"YAML": yaml, "a mark": "\ufeff" + yaml, "Windows": strings.ReplaceAll(yaml, "\n", "\r\n"),
		"comments in JSON": "// a pool\n" + strings.NewReplacer(`"children":`, "/* all\nof them */ \"children\": ", `"5"]`, "\"5\", // last\n]").Replace(clean),
	} {
		f, err := Parse("f", []byte(src))
		if err != nil {
			t.Errorf("%s: %v", how, err)
		} else if got := string(f.JSON()); got != clean {
			t.Errorf("%s:\ngot  %s\nwant %s", how, got, clean)
		}
	}
	exec := "behavior: exec\nargs: [{command: a, "
	for src, want := range map[string]string{
		"name:\u00a0a\nb: c\n":   "no-break space",
		"a:\n\u00a0\u00a0b: c\n": "no-break space",
		exec + "args: [~]}]\n":   `quotes`,
		exec + "dir: ~}]\n":      `quotes`,
		"behavior: exec\nargs:\n- command: a\n  env:\n    A: #ff0000\n": `5:8`,
		"name = \"a\"\nb = 1\n":               "TOML",
		"[program:x]\ncommand=/bin/cat\n":     "INI",
		"job \"x\" {\n  type = 1\n}\n":        "HCL",
		"module.exports = {\n  apps: [{}]\n}": "pm2",
		"FROM debian\nRUN true\n":             "text",
		"":                                    "empty",
	} {
		if f, err := Parse("f", []byte(src)); (err == nil || !strings.Contains(err.Error(), want)) && (f == nil || !strings.Contains(f.Kind(), want)) {
			t.Errorf("%q: %v, want %q", src, err, want)
		}
	}
}
