package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestKeyFileIsCheckedAndExposureWarns(t *testing.T) {
	dir := t.TempDir()
	load := func(key string) (*Config, error) {
		if err := os.WriteFile(filepath.Join(dir, "key"), []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
		return parse("n1.yaml", []byte(good+"secrets: {key_file: key}\n"), dir)
	}
	_, err := load("hunter2\n")
	expect.Error(t, err, "secrets.key_file", "line 1 is not a key")

	c, err := load(strings.Repeat("A", 43) + "=\n")
	if err != nil || c.Node.Secrets.KeyFile != filepath.Join(dir, "key") {
		t.Fatal(err)
	}
	for _, want := range []string{"set admin.tokens_file", "set exec.users"} {
		if !strings.Contains(strings.Join(c.Warnings, "\n"), want) {
			t.Errorf("no warning has %q: %q", want, c.Warnings)
		}
	}
}
