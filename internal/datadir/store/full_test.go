package store_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// TestFullDiskStopsStoreUntilSpaceIsFreed on a small tmpfs (protocol.md, fact 7).
func TestFullDiskStopsStoreUntilSpaceIsFreed(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=2m"); err != nil {
		t.Skipf("a file system that can be filled needs root and mount(2): %v", err)
	}
	defer func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	}()
	ballast := dir + "/ballast"
	if err := os.WriteFile(ballast, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	var d fatalRecorder
	s := open(t, dir, &d)
	var stored uint64
	for i := uint64(1); i < 10_000 && d.count() == 0; i++ {
		l := entries(i, i, 1)
		l[0].Data = make([]byte, 16<<10)
		if err := s.Log().StoreLogs(l); err == nil {
			stored = i
		}
	}
	if d.count() != 1 || !errors.Is(d.all[0], unix.ENOSPC) {
		t.Fatalf("after %d entries fatal was called with %v, want one ENOSPC", stored, d.all)
	}
	if free, total, err := store.FreeSpace(dir); err != nil || free > 256<<10 || total != 2<<20 {
		t.Errorf("free space %d of %d, %v", free, total, err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	d = fatalRecorder{}
	s = open(t, dir, &d)
	defer s.Close()
	if last, err := s.Log().LastIndex(); err != nil || last != stored {
		t.Errorf("the log ends at %d, %v; acknowledged were %d", last, err, stored)
	}
	if err := s.Log().StoreLogs(entries(stored+1, stored+1, 1)); err != nil {
		t.Error(err)
	}
}

// patient makes room at the first retry.
type patient struct{ makeRoom func() }

func (patient) Outlasts(err error) bool { return errors.Is(err, unix.ENOSPC) }

func (p patient) Retry(_ error, write func() error) error {
	if err := write(); !p.Outlasts(err) {
		return fmt.Errorf("a write to the full disk returned %v", err)
	}
	p.makeRoom()
	return write()
}

func TestStoreCanOutlastFullDisk(t *testing.T) {
	dir := machine.MountTmpfs(t, t.TempDir(), "size=2m")
	ballast, waits := dir+"/ballast", 0
	expect.NoError(t, os.WriteFile(ballast, make([]byte, 1<<20), 0o600))
	s, err := store.Open(store.Options{Dir: dir, Fatal: func(err error) { t.Error(err) }, FullDisk: patient{func() {
		waits++
		expect.NoError(t, os.Remove(ballast))
	}}})
	expect.NoError(t, err)

	before, _, _ := store.FreeSpace(dir)
	sink, err := s.Snapshots().Create(1, 1, 1, raft.Configuration{}, 1, nil)
	expect.NoError(t, err)
	if _, err := sink.Write(make([]byte, 2<<20)); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("a snapshot that does not fit returned %v", err)
	}
	_ = sink.Cancel() // it repeats the error
	if after, _, _ := store.FreeSpace(dir); after != before {
		t.Errorf("%d bytes are free after a dropped snapshot, want %d", after, before)
	}

	var last uint64
	for waits == 0 {
		last++
		l := entries(last, last, 1)
		l[0].Data = make([]byte, 16<<10)
		expect.NoError(t, s.Log().StoreLogs(l))
	}
	expect.NoError(t, s.Close())
	s = open(t, dir, new(fatalRecorder)) // it verifies every entry
	defer s.Close()
	if got, err := s.Log().LastIndex(); got != last {
		t.Errorf("the log ends at %d, %v; acknowledged were %d", got, err, last)
	}
}
