//go:build integration

package browser

import (
	"archive/tar"
	"bytes"
	"errors"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestBundlesAreListedWithTheirUsers(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	var archive bytes.Buffer
	var stored sup.BundleInfo
	w := tar.NewWriter(&archive)
	err := errors.Join(w.WriteHeader(&tar.Header{Name: "app", Mode: 0o755}), w.Close())
	if err == nil {
		_, err = c.API.Do(t.Context(), "POST", "/v1/bundles", nil, archive.Bytes(), &stored, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	c.ask("POST", "/v1/supervisors", `{"name": "workers", "strategy": "simple_one_for_one",
		"child_template": {"command": "./app", "bundle": "`+string(stored.Digest)+`"}}`)
	b := open(t, c.page("n1"))
	b.press("Bundles")
	b.sees("table", stored.Digest.Short())
	b.sees("table", "workers")
}
