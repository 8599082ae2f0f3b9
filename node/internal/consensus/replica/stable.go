package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
)

// Membership is the persisted Raft identity of a data directory. The first release did not record
// it.
type Membership struct {
	ID   raft.ServerID `json:"id"`
	Left bool          `json:"left,omitempty"` // removed; the node is an agent until a leader adds it again
}

// termKey is the key under which Raft saves its term.
const termKey = "CurrentTerm"

var membershipKey = []byte("Server")

// storedMembership has a checksum, because a server with a damaged ID would wait for a leader forever.
type storedMembership struct {
	Membership
	Sum uint32 `json:"sum,omitempty"` // of ID; earlier releases wrote none
}

// SaveMembership persists s.
func SaveMembership(to raft.StableStore, s Membership) error {
	return Save(to, membershipKey, storedMembership{s, crc32.ChecksumIEEE([]byte(s.ID))})
}

// LoadMembership returns the persisted Membership, or the zero value.
func LoadMembership(from raft.StableStore) (Membership, error) {
	var s storedMembership
	_, err := Load(from, membershipKey, &s)
	if err == nil && s.Sum != 0 && s.Sum != crc32.ChecksumIEEE([]byte(s.ID)) {
		err = errors.New("the server's ID has a wrong checksum")
	}
	return s.Membership, err
}

// Save stores v as JSON under key.
func Save(to raft.StableStore, key []byte, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		err = to.Set(key, b)
	}
	if err != nil {
		return fmt.Errorf("write %s to the Raft store: %w", key, err)
	}
	return nil
}

// Load reads a value stored by Save and reports whether it exists.
func Load(from raft.StableStore, key []byte, v any) (bool, error) {
	b, err := from.Get(key)
	if err != nil && err.Error() == "not found" { // the StableStore contract has no sentinel error
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(b, v)
	}
	if err != nil {
		return false, fmt.Errorf("read %s in the Raft store: %w", key, err)
	}
	return true, nil
}

// HasLog reports whether st holds entries or snapshots. Raft saves its first term before its first
// entry; if a crash left only the term, HasLog resets it so that bootstrap can be retried.
func HasLog(st *store.Store) (bool, error) {
	had, err := raft.HasExistingState(st.Log(), st.Stable(), st.Snapshots())
	if err != nil || !had {
		return had, err
	}
	last, err1 := st.Log().LastIndex()
	snapshots, err2 := st.Snapshots().List()
	if err := errors.Join(err1, err2); err != nil || last > 0 || len(snapshots) > 0 {
		return true, err
	}
	return false, st.Stable().SetUint64([]byte(termKey), 0)
}
