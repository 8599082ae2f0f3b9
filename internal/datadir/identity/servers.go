package identity

import (
	sup "github.com/supnode/supnode/supervisor"
	"go.etcd.io/bbolt"
)

// serversBucket maps server names to addresses. Only data directories before format 7 have it.
var serversBucket = []byte("servers")

// Servers returns the saved server addresses, which are only hints for finding the cluster.
func (i *Identity) Servers() map[sup.NodeName]string {
	kept := map[sup.NodeName]string{}
	for name, addr := range i.entries(serversBucket) {
		kept[sup.NodeName(name)] = addr
	}
	return kept
}

// ForgetServers deletes the saved server addresses.
func (i *Identity) ForgetServers() error {
	if len(i.Servers()) == 0 {
		return nil
	}
	return i.writeError(i.db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(serversBucket) }))
}
