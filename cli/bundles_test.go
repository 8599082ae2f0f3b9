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
	s.Ready(s.admin)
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
