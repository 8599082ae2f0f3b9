package lease

import (
	"bytes"
	"testing"

	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
)

// These values count as ordinary in env or an env_file, but release 0.9 masked them in an env_secret.
func TestMaskHidesAllThatRelease09Hid(t *testing.T) {
	for _, c := range []struct{ name, value, hidden string }{
		{"TOKEN_URL", "https://login.test/abc", "https://login.test/abc"},
		{"KEY_PREFIX", "production", "production"},
		{"SECRET_PATH", "/admin/door", "/admin/door"},
		{"PASSWORD", "disabled", "disabled"},
		{"DSN", "host=db pwd=ab", "ab"},
		{"URL", "db://a;b:cd@host", "cd"},
	} {
		text, err := envfile.FormatSecret(map[string]string{c.name: c.value})
		mask := Spawn{Secrets: []Secret{{Value: text}}}.Mask()
		for _, output := range []string{c.hidden, string(bytes.TrimSpace(text))} {
			if got := mask.Apply(output); err != nil || got != secret.Redacted {
				t.Errorf("%s: got %q, %v", c.name, got, err)
			}
		}
	}
}
