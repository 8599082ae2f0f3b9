//go:build linux

package guardian

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestCachedBundleKeepsAnAccountTaken(t *testing.T) {
	const tree = "/var/cache/supnode/n1/0123abcd"
	traces := Accounts{Uploads: "/var/cache/supnode"}.traces()
	matches := func(glob string) bool {
		matched, _ := filepath.Match(glob, tree)
		return matched
	}
	if !slices.ContainsFunc(traces, matches) {
		t.Errorf("traces() = %q, want a glob that matches %s", traces, tree)
	}
}
