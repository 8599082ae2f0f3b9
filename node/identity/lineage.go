package identity

import (
	"fmt"
	"path/filepath"

	"github.com/supnode/supnode/node/store"
	"go.etcd.io/bbolt"
)

// formerBucket holds the IDs of the clusters that the node left because of a recovery.
var formerBucket = []byte("former")

// MoveTo moves the node to the recovered successor of its cluster.
func (i *Identity) MoveTo(cluster string) error {
	if was := i.Cluster(); was != "" && was != cluster {
		err := i.db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists(formerBucket)
			if err == nil {
				err = b.Put([]byte(was), []byte("recovered"))
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("write %s: %w", filepath.Join(i.dir, File), store.Explain(err))
		}
	}
	return i.update(func(r *record) error { r.Cluster = cluster; return nil })
}

// WasIn reports whether the node left cluster because of a recovery.
func (i *Identity) WasIn(cluster string) (was bool) {
	_ = i.db.View(func(tx *bbolt.Tx) error { // unreadable counts as unknown
		if b := tx.Bucket(formerBucket); b != nil {
			was = b.Get([]byte(cluster)) != nil
		}
		return nil
	})
	return was
}
