package store

import (
	"cmp"
	"errors"
	"io/fs"
)

// Last returns the term and index of the newest entry or snapshot in a Raft directory. The server
// with the higher term, then the higher index, has the more recent log. Last is read-only and works
// while the server is running.
func Last(dir string) (term, index uint64, err error) {
	newest, err := ReadLog(dir, 0, 1)
	if err != nil {
		return 0, 0, err
	}
	for _, e := range newest {
		term, index = e.Term, e.Index
	}
	kept, err := snapshotNames(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, 0, err
	}
	if len(kept) > 0 && cmp.Or(cmp.Compare(kept[0].term, term), cmp.Compare(kept[0].index, index)) > 0 {
		term, index = kept[0].term, kept[0].index
	}
	return term, index, nil
}
