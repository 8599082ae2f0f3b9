package volumes

import (
	"archive/tar"
	"bytes"
	"testing"

	"golang.org/x/sys/unix"
)

func TestStoredHostNameNeedsNoExtendedAttributes(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("ramfs", dir, "ramfs", 0, ""); err != nil {
		t.Skipf("a file system without extended attributes needs root and mount(2): %v", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	for attribute, optional := range map[string]bool{"trusted.supnode.hostname.db": true, "user.note": false} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		root := &tar.Header{Typeflag: tar.TypeDir, Name: "./", Mode: 0o755, PAXRecords: map[string]string{attributeRecord + attribute: "n1"}}
		must(t, w.WriteHeader(root), w.Close())
		if _, err := unpack(&archive, dir); (err == nil) != optional {
			t.Errorf("an archive with %s: got %v", attribute, err)
		}
	}
}
