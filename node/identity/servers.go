package identity

import (
	"fmt"
	"maps"
	"path/filepath"

	"github.com/supnode/supnode/node/store"
	sup "github.com/supnode/supnode/supervisor"
	"go.etcd.io/bbolt"
)

// serversBucket maps server names to addresses. Older versions ignore it.
var serversBucket = []byte("servers")

// Servers returns the saved server addresses, which are only hints for finding the cluster.
func (i *Identity) Servers() map[sup.NodeName]string {
	kept := map[sup.NodeName]string{}
	err := i.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(serversBucket)
		if b == nil {
			return nil
		}
		return b.ForEach(func(name, addr []byte) error {
			kept[sup.NodeName(name)] = string(addr)
			return nil
		})
	})
	if err != nil {
		return nil // the config file has some too
	}
	return kept
}

// SetServers saves the server addresses.
func (i *Identity) SetServers(servers map[sup.NodeName]string) error {
	if maps.Equal(servers, i.Servers()) {
		return nil
	}
	err := i.db.Update(func(tx *bbolt.Tx) error {
		if tx.Bucket(serversBucket) != nil {
			if err := tx.DeleteBucket(serversBucket); err != nil {
				return err
			}
		}
		b, err := tx.CreateBucket(serversBucket)
		for name, addr := range servers {
			if err == nil {
				err = b.Put([]byte(name), []byte(addr))
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Join(i.dir, File), store.Explain(err))
	}
	return nil
}
