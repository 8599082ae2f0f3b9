package peers

// Digest is a hash of the replicated state after one log entry.
type Digest struct {
	Index uint64 `cbor:"1,keyasint"`
	Sum   uint64 `cbor:"2,keyasint"`
}

// CompareDigests compares two lists, each newest first, at their newest common index. It returns
// index 0 if they have none.
func CompareDigests(a, b []Digest) (index uint64, equal bool) {
	for _, x := range a {
		for _, y := range b {
			if x.Index == y.Index {
				return x.Index, x.Sum == y.Sum
			}
		}
	}
	return 0, false
}
