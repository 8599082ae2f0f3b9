package cli_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/internal/bundle"
)

func TestBundlesRmTakesAnAbbreviatedDigest(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	path := filepath.Join(t.TempDir(), "database.yaml")
	if err := os.WriteFile(path, []byte("password: x"), 0o600); err != nil {
		t.Fatal(err)
	}
	source, err := bundle.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	s.prints(0, "bundles put "+path, "only its owner can read it")
	s.prints(2, "bundles rm sha256:", "at least 6 digits")
	s.prints(0, "bundles rm "+source.Digest.Short(), "deleted")
	s.prints(1, "bundles rm "+source.Digest.Short(), "0 bundles match")
}

func TestDryRunRefusesARollbackToADeletedBundle(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	source, err := bundle.Open(write("app", "#!/bin/sh\n"))
	if err != nil {
		t.Fatal(err)
	}
	s.run(0, "apply", write("1.yaml", "{name: shop, children: [{id: web, count: 0, bundle: ./app, command: ./app}]}"))
	s.run(0, "apply", write("2.yaml", "{name: shop, children: [{id: web, count: 0, command: /bin/true}]}"))
	s.run(0, "sup", "rollback", "shop", "1", "--dry-run")
	s.prints(0, "bundles rm "+source.Digest.Short(), "deleted")
	s.prints(1, "sup rollback shop 1 --dry-run", "was deleted")
	s.prints(1, "sup rollback shop 1", "was deleted")
}
