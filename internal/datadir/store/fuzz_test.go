package store

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// A corrupted file is either rejected with an error, or bbolt can read and write it.
func FuzzSound(f *testing.F) {
	path := filepath.Join(f.TempDir(), "whole")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: 1024})
	if err != nil {
		f.Fatal(err)
	}
	bucket := func(name string, tx *bbolt.Tx) *bbolt.Bucket {
		b, err := tx.CreateBucketIfNotExists([]byte(name))
		if err != nil {
			f.Fatal(err)
		}
		return b
	}
	for i := range uint64(4) {
		if err := db.Update(func(tx *bbolt.Tx) error {
			for k := range uint64(40) {
				if err := bucket("large", tx).Put(binary.BigEndian.AppendUint64(nil, i*40+k), make([]byte, 50)); err != nil {
					return err
				}
			}
			return bucket("small", tx).Put([]byte("key"), []byte("value"))
		}); err != nil {
			f.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		f.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	for at := 0; at < len(whole); at += 1000 {
		f.Add(uint32(at), []byte{0xFF, 1})
	}
	f.Fuzz(func(t *testing.T, at uint32, others []byte) {
		b := bytes.Clone(whole)
		copy(b[int(at)%len(b):], others)
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if Sound(path, 0) != nil {
			return
		}
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
		if err != nil {
			return
		}
		defer db.Close()
		if err := db.Update(func(tx *bbolt.Tx) error {
			if err := tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
				if b == nil { // not a bucket; callers get an error
					return nil
				}
				return b.ForEach(func(_, _ []byte) error { return nil })
			}); err != nil {
				return err
			}
			b, err := tx.CreateBucketIfNotExists([]byte("new"))
			if err != nil {
				return err
			}
			return b.Put([]byte("key"), make([]byte, 5000))
		}); err != nil {
			t.Error(err)
		}
	})
}
