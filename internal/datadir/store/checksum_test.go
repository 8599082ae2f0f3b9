package store_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
)

// tampered modifies entries as they are read from disk.
type tampered struct {
	store.Log
	change func(*raft.Log)
}

func (d *tampered) GetLog(index uint64, e *raft.Log) error {
	err := d.Log.GetLog(index, e)
	if d.change != nil {
		d.change(e)
	}
	return err
}

func TestDamagedEntryIsNeitherReturnedNorStored(t *testing.T) {
	t.Parallel()
	var fatal fatalRecorder
	disk, repairs := &tampered{}, 0
	s, err := store.Open(store.Options{
		Dir: t.TempDir(), Fatal: fatal.fatal,
		Wrap:   func(l store.Log) store.Log { disk.Log = l; return disk },
		Repair: func(index uint64, _ error) bool { repairs++; return index == 1 },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var intact raft.Log
	if err := errors.Join(s.Log().StoreLogs(entries(1, store.CachedEntries+2, 2)), s.Log().GetLog(1, &intact)); err != nil {
		t.Fatal(err)
	}
	for field, change := range map[string]func(*raft.Log){
		"data":                     func(e *raft.Log) { e.Data = []byte("other") },
		"term":                     func(e *raft.Log) { e.Term ^= 1 },
		"index":                    func(e *raft.Log) { e.Index ^= 4 },
		"type":                     func(e *raft.Log) { e.Type = raft.LogConfiguration },
		"type, without a checksum": func(e *raft.Log) { e.Type, e.Extensions = raft.LogNoop, nil },
	} {
		disk.change, repairs = change, 0
		if err := s.Log().GetLog(1, new(raft.Log)); err == nil || repairs != 1 {
			t.Errorf("%s: GetLog = %v with %d repairs", field, err, repairs)
		}
		received := intact
		change(&received)
		if s.Log().StoreLog(&received) == nil {
			t.Errorf("%s: the damaged entry was stored", field)
		}
	}
	if fatal.count() != 0 {
		t.Error("repairable damage was fatal")
	}
	if s.Log().GetLog(2, new(raft.Log)) == nil || fatal.count() != 1 {
		t.Error("unrepairable damage was not fatal")
	}
}

func TestEveryBitFlipInSnapshotMetadataIsDetectedOrHarmless(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := store.Options{Dir: dir, Fatal: func(err error) { t.Error(err) }, Repair: func(uint64, error) bool { return true }}
	s, err := store.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	older, id := snapshot(t, s, 10, 2), snapshot(t, s, 20, 2)
	want, _ := s.Snapshots().List()
	write := func(path string, b []byte) {
		f, err := os.OpenFile(path, os.O_WRONLY, 0) // truncating would force a flush
		if err == nil {
			_, err = f.Write(b)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	var path string
	var intact []byte
	for _, damaged := range []string{older, id} {
		path = filepath.Join(dir, "snapshots", damaged, "meta.json")
		if intact, err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
		for bit := range 8 * len(intact) {
			b := bytes.Clone(intact)
			b[bit/8] ^= 1 << (bit % 8)
			write(path, b)
			got, err := s.Snapshots().List()
			if err != nil && damaged == id {
				continue
			} else if err != nil {
				t.Fatalf("damage in an unused snapshot: %v", err)
			}
			// Raft writes Peers but ignores it in current snapshots.
			if got[0].Peers = want[0].Peers; !reflect.DeepEqual(got[0], want[0]) {
				t.Fatalf("accepted %s", b)
			}
		}
		write(path, intact)
	}

	// Older versions wrote no checksum.
	if err := errors.Join(s.Close(), os.Remove(filepath.Join(filepath.Dir(path), "meta.sum"))); err != nil {
		t.Fatal(err)
	}
	open(t, dir, &fatalRecorder{}).Close()
	write(path, bytes.Replace(intact, []byte(`"Index":20`), []byte(`"Index":30`), 1))
	if _, err := store.Open(o); err == nil || !strings.Contains(err.Error(), "is damaged") {
		t.Errorf("Open with a wrong index: %v", err)
	}
}
