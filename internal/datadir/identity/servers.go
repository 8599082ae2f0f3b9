package identity

import (
	"maps"

	sup "github.com/supnode/supnode/supervisor"
	"go.etcd.io/bbolt"
)

// serversBucket maps server names to addresses. Older versions ignore it.
var serversBucket = []byte("servers")

// Servers returns the saved server addresses, which are only hints for finding the cluster.
func (i *Identity) Servers() map[sup.NodeName]string {
	kept := map[sup.NodeName]string{}
	for name, addr := range i.entries(serversBucket) {
		kept[sup.NodeName(name)] = addr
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
	return i.writeError(err)
}
