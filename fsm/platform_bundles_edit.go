package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

func (tx *txn) listBundle(c *ListBundle) Result {
	i, listed := tx.bundleAt(c.Digest)
	switch {
	case listed:
		tx.touchBundles([]sup.Digest{c.Digest})
	case len(tx.bundles) >= MaxBundles:
		return refused(tx.quota("", "", "bundles", MaxBundles))
	default:
		b := &Bundle{Digest: c.Digest, Size: c.Size, Entries: c.Entries, Wall: tx.wall, Touched: tx.clock}
		tx.bundles = slices.Insert(slices.Clone(tx.bundles), i, b)
	}
	return Result{Status: OK}
}

// touchBundles protects listed bundles from a collection whose scan is already over.
func (tx *txn) touchBundles(digests []sup.Digest) {
	if len(digests) == 0 {
		return
	}
	tx.bundles = slices.Clone(tx.bundles)
	for _, d := range digests {
		i, _ := tx.bundleAt(d)
		touched := *tx.bundles[i]
		touched.Touched = tx.clock
		tx.bundles[i] = &touched
	}
}

func (tx *txn) unlistBundles(c *UnlistBundles) Result {
	digests := slices.Sorted(slices.Values(c.Digests))
	tx.bundles = slices.DeleteFunc(slices.Clone(tx.bundles), func(b *Bundle) bool {
		_, unused := slices.BinarySearch(digests, b.Digest)
		return unused && b.Touched < c.Before
	})
	return Result{Status: OK}
}
