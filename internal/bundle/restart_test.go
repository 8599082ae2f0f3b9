package bundle

import (
	"os"
	"testing"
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
