package identity

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// adoptWait is how long Adopt waits for the lock.
const adoptWait = time.Second

// Adopted describes an adopted directory.
type Adopted struct {
	Name    sup.NodeName
	ID      string
	Cluster string // empty when it had not joined one
}

// Adopt accepts a copied or moved data directory as the original (`supnode nodes adopt`). The
// original must never be started again, and the copy must be its latest state. It also undoes
// MarkCopy.
func Adopt(dir string) (Adopted, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Adopted{}, err
	}
	path := filepath.Join(dir, File)
	there, err := exists(path)
	if err != nil {
		return Adopted{}, err
	}
	if !there {
		return Adopted{}, fmt.Errorf("%s is not a node's data directory: it has no %s", dir, File)
	}
	db, _, err := lock(context.Background(), dir, adoptWait, nil)
	if err != nil {
		return Adopted{}, err
	}
	rec, err := func() (record, error) {
		rec, found, err := load(db)
		switch {
		case err != nil:
			return rec, fmt.Errorf("%s: %w", path, err)
		case !found:
			return rec, fmt.Errorf("%s contains no node identity: there is nothing to adopt", path)
		}
		if rec.location, err = locate(path); err != nil {
			return rec, err
		}
		return rec, errors.Join(save(db, rec), (&Identity{dir: dir, db: db}).saveSetting(copyKey, ""))
	}()
	if err := errors.Join(err, db.Close()); err != nil {
		return Adopted{}, err
	}
	return Adopted{Name: rec.Name, ID: rec.ID, Cluster: rec.Cluster}, nil
}
