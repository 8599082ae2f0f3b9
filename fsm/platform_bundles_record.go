package fsm

import sup "github.com/supnode/supnode/supervisor"

// A bundle is an uploaded archive of files that commands can use. It is listed while the state has its
// record.

// MaxBundles bounds the listed bundles.
const MaxBundles = 4096

// Bundle records that a majority of the servers has stored a bundle. It is immutable.
type Bundle struct {
	Digest  sup.Digest `cbor:"1,keyasint"`
	Size    int64      `cbor:"2,keyasint"`
	Entries int        `cbor:"3,keyasint"`
	Wall    int64      `cbor:"4,keyasint"` // time of the first upload, Unix ns
	Touched int64      `cbor:"5,keyasint"` // cluster time at which it was last uploaded or named
}

// ListBundle lets specs refer to a bundle. The leader proposes it once a majority of the voters
// has synced the archive.
type ListBundle struct {
	Digest  sup.Digest `cbor:"1,keyasint"`
	Size    int64      `cbor:"2,keyasint"`
	Entries int        `cbor:"3,keyasint"`
}

// UnlistBundles removes bundles to which a scan of the state found no reference. Those touched at
// or after Before, which is no later than the scan, are spared.
type UnlistBundles struct {
	Digests []sup.Digest `cbor:"1,keyasint"`
	Before  int64        `cbor:"2,keyasint"` // cluster time
}
