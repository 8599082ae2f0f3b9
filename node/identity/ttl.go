package identity

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/node/store"
	"go.etcd.io/bbolt"
)

// leaseBucket holds the last known lease_ttl. Older versions ignore it.
var leaseBucket, ttlKey = []byte("lease"), []byte("ttl")

// LeaseTTL returns the saved lease_ttl of the cluster, or 0.
func (i *Identity) LeaseTTL() (ttl time.Duration) {
	_ = i.db.View(func(tx *bbolt.Tx) error { // unreadable counts as unknown
		if b := tx.Bucket(leaseBucket); b != nil {
			ttl, _ = time.ParseDuration(string(b.Get(ttlKey)))
		}
		return nil
	})
	return ttl
}

// SetLeaseTTL saves the cluster's lease_ttl.
func (i *Identity) SetLeaseTTL(ttl time.Duration) error {
	if ttl == i.LeaseTTL() {
		return nil
	}
	err := i.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(leaseBucket)
		if err == nil {
			err = b.Put(ttlKey, []byte(ttl.String()))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Join(i.dir, File), store.Explain(err))
	}
	return nil
}
