package identity

import (
	"path/filepath"

	"github.com/supnode/supnode/internal/datadir/store"
	sup "github.com/supnode/supnode/supervisor"
	"go.etcd.io/bbolt"
)

// Check returns the error that Open would return for the data directory of a running node, apart from
// its lock, and otherwise the result of HadRaft.
func Check(dir string, name sup.NodeName) (hadRaft bool, err error) {
	path := filepath.Join(dir, File)
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{OpenFile: store.OpenCopy})
	if err != nil {
		return false, store.Explain(err)
	}
	defer db.Close()
	if err := prepare(dir); err != nil {
		return false, err
	}
	i := &Identity{dir: dir, db: db}
	err = i.admit(name, false)
	return i.HadRaft(), err
}
