package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// listBundle records that the servers have stored a bundle, so that specs may name it.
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

// touchBundles records that listed bundles are in use now. The leader finds unused bundles in an earlier
// copy of the state, and unlistBundles spares those that were touched since.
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
