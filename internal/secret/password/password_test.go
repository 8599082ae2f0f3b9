package password

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var hash = "$2y$05$" + strings.Repeat("a", 53)

func TestParseReadsPlainAndHashedPasswords(t *testing.T) {
	got, err := Parse([]byte("\ufeff# staff\r\nanna:a:b c\r\n\nanna:$ecret$\nbob:" + hash))
	want := []Entry{{"anna", "a:b c", false}, {"anna", "$ecret$", false}, {"bob", hash, true}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("Parse() = %v, %v, want %v", got, err, want)
	}
}

func TestParseRefusesWithoutQuoting(t *testing.T) {
	for value, want := range map[string]string{
		"":                    "no line",
		"# hunter2\n":         "no line",
		"hunter2":             "line 1: it does not have the form",
		":hunter2":            "does not have the form",
		"a:b\nanna:":          "line 2: the password is empty",
		"anna: hunter2":       "space",
		"anna:hunter2\x00":    "control character",
		"anna:$apr1$hunter2":  "other than bcrypt",
		"anna:$$2y$$hunter2":  "other than bcrypt",
		"anna:{SHA}hunter2":   "other than bcrypt",
		"anna:" + hash[:30]:   "other than bcrypt",
		"a:$2y$31" + hash[6:]: "cost",

		strings.Repeat("a:"+hash+"\n", 3): "at most 2",
		strings.Repeat("a:b\n", 1001):     "limit of 1000",
	} {
		_, err := Parse([]byte(value))
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("Parse(%.40q) fails with %q, want %q and no password", value, text, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("anna:secret\n#\nbob:" + hash)
	f.Fuzz(func(t *testing.T, value string) {
		entries, err := Parse([]byte(value))
		if (err == nil) == (len(entries) == 0) {
			t.Fatalf("Parse(%q) = %v, %v, want entries or an error", value, entries, err)
		}
		for _, e := range entries {
			if e.User == "" || e.Password == "" || !strings.Contains(value, e.User+":"+e.Password) {
				t.Errorf("Parse(%q) has the entry %+v, want a user and a password from one line", value, e)
			}
		}
	})
}
