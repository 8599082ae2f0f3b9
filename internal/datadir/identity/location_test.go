package identity

import (
	"errors"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

func TestP1_DiskMayBeRenumberedAndNotCopied(t *testing.T) {
	made := location{device: 7 << 8, inode: 13, machine: "m", system: "ext4-a", disk: "serial 1"}
	for _, c := range []struct {
		name string
		move func(*location)
		same bool
	}{
		{"in its place", func(*location) {}, true},
		{"another device number", func(p *location) { p.device++ }, true},
		{"a copy on the same file system", func(p *location) { p.inode++ }, false},
		{"a copy on another file system with the same inode, whose device has the old number", func(p *location) { p.system = "ext4-b" }, false},
		{"a clone of the disk beside it", func(p *location) { p.device++; p.disk = "serial 2" }, false},
		{"another machine", func(p *location) { p.machine = "n" }, false},
		{"another number, disk unknown", func(p *location) { p.device++; p.disk = "" }, false},
		{"another number, file system unknown", func(p *location) { p.device++; p.system = "" }, false},
		{"the same number, both unknown", func(p *location) { p.system, p.disk = "", "" }, true},
	} {
		now := made
		c.move(&now)
		if made.same(now) != c.same || now.same(made) != c.same {
			t.Errorf("%s: same = %t", c.name, !c.same)
		}
	}
}

// A record written or changed by an older version is treated as having no file system information,
// which is then filled in.
func TestOldRecordGainsFileSystemID(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	i := open(t, dir)
	want := i.get()
	err := i.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Put([]byte("system"), []byte("another")) })
	if err := errors.Join(err, i.Close()); err != nil {
		t.Fatal(err)
	}
	i = open(t, dir)
	if rec, _, err := load(i.db); err != nil || rec != want {
		t.Errorf("%+v, %v; want %+v", rec, err, want)
	}
}
