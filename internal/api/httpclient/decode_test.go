package httpclient

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

// laterManifests maps a manifest of a later release to the location of its new setting.
var laterManifests = map[string]string{
	`{"later": false}`:                                             "later",
	`{"selector": "later"}`:                                        "selector",
	`{"selector": {"later": 1}}`:                                   "selector",
	`{"selector": {"node": "n1", "later": 1}}`:                     "selector",
	`{"restart_intensity": {"later": 1}}`:                          "restart_intensity.later",
	`{"backups": {"a": "off", "b": {"later": 1}}}`:                 "backups.b.later",
	`{"children": [{"command": "a", "route": {"later": 1}}]}`:      "children[0].route.later",
	`{"child_template": {"publish": [{"listen": 1, "later": 1}]}}`: "child_template.publish[0].later",
	`{"children": [{"args": [{"kept": 1}], "route": "a.test"}]}`:   "",
}

func TestDecodeSpecNamesWhatItDrops(t *testing.T) {
	for text, want := range laterManifests {
		if unknown, err := DecodeSpec([]byte(text), new(supervisor.Spec)); err != nil || strings.Join(unknown, " ") != want {
			t.Errorf("%s: got %q, %v", text, unknown, err)
		}
	}
}

func TestOnlyAnswersMayHaveUnknownFields(t *testing.T) {
	for _, v := range []any{new(supervisor.Route), new([]supervisor.Selector), new(supervisor.Publish), new(supervisor.BackupPolicy)} {
		text := []byte(`{"later": 1}`)
		if reflect.TypeOf(v).Elem().Kind() == reflect.Slice {
			text = fmt.Appendf(nil, "[%s]", text)
		}
		if strict, lenient := json.Unmarshal(text, v), Decode(text, v); strict == nil || lenient != nil {
			t.Errorf("%T: got %v and %v", v, strict, lenient)
		}
	}
	if Decode([]byte(`{"port": "a"}`), new(supervisor.Route)) == nil {
		t.Error("a value of the wrong type was accepted")
	}
}

// What this release writes, DecodeSpec must read completely and as package json does.
func FuzzDecodeSpec(f *testing.F) {
	for text := range laterManifests {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var first, got, want supervisor.Spec
		_, _ = DecodeSpec(text, &first)
		text, _ = json.Marshal(first)
		if len(text) > maxLocation || json.Unmarshal(text, &want) != nil {
			return
		}
		if unknown, err := DecodeSpec(text, &got); err != nil || unknown != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %q, %v", text, got, unknown, err)
		}
	})
}
