package identity

import (
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// If any one field of state.db is corrupted, either the file is rejected or the identity is
// unchanged.
func FuzzLoad(f *testing.F) {
	is := record{ID: "31467720-088b-41b0-a1df-ef2763935826", Name: "n1", Cluster: "c", Gen: 3, Raft: true, location: location{device: 1, inode: 2, machine: "m"}}
	for _, field := range append(is.fields(), [2]string{"sum", is.sum()}, [2]string{"place_sum", is.placeSum()}) {
		f.Add(field[0], field[1]+"0")
		f.Add(field[0], "")
	}
	db, err := bbolt.Open(filepath.Join(f.TempDir(), "state.db"), 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { db.Close() })
	f.Fuzz(func(t *testing.T, key, value string) {
		if key == "" || len(key) > bbolt.MaxKeySize {
			return
		}
		if err := save(db, is); err != nil {
			t.Fatal(err)
		}
		if err := db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Put([]byte(key), []byte(value)) }); err != nil {
			t.Fatal(err)
		}
		got, found, err := load(db)
		got.location = is.location // has its own checksum
		if err == nil && (!found || got != is) {
			t.Errorf("%s = %q: %+v", key, value, got)
		}
	})
}
