package bundle

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

func TestReopenCacheKeepsOnlyTheCopiesInUse(t *testing.T) {
	dir := t.TempDir()
	c, err := OpenCache(dir)
	if err != nil {
		t.Fatal(err)
	}
	used, _, _ := c.tempDir(Summary{}, anySpace)
	abandoned, _, _ := c.tempDir(Summary{}, anySpace)
	if _, err := ReopenCache(dir, []string{used}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(used); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(abandoned); err == nil {
		t.Error("an unused copy was kept")
	}
}

func TestRestartInPlaceKeepsTheAgeOfArchivesAndTrees(t *testing.T) {
	dir, long := t.TempDir(), time.Now().Add(-2*time.Hour)
	old, offered := sup.Digest(sup.DigestPrefix+strings.Repeat("1", 64)), sup.Digest(sup.DigestPrefix+strings.Repeat("2", 64))
	c, err := OpenCache(t.TempDir())
	err = errors.Join(err, os.Mkdir(c.path(old), 0o700))
	for _, path := range []string{filepath.Join(dir, old.Hex()), filepath.Join(dir, offered.Hex()), c.path(old) + listingSuffix} {
		err = errors.Join(err, os.WriteFile(path, nil, 0o600), os.Chtimes(path, long, long))
	}
	before, err1 := OpenStore(dir)
	before.Offer(offered)
	after, err2 := OpenStore(dir)
	c, err3 := ReopenCache(c.dir, nil)
	if err := errors.Join(err, err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	cutoff := time.Now().Add(-time.Hour)
	after.Resume()
	if got := after.OfferedBefore(cutoff); !slices.Equal(got, []sup.Digest{old}) {
		t.Errorf("the expired archives are %v, want %s", got, old)
	}
	if err := c.Remove(old, cutoff); err != nil || len(c.Digests()) > 0 {
		t.Errorf("the unused tree was kept: %v", err)
	}
}
