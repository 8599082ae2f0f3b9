package fsm

import (
	"crypto/sha256"
	"encoding/binary"
)

// Digest returns a hash that is equal on replicas that have applied the same entries. Of the event
// history, which is large and decides nothing, it covers only the newest ID.
func (m *Image) Digest() uint64 {
	withoutEvents := *m
	withoutEvents.events = nil
	sum := sha256.New()
	_, _ = withoutEvents.WriteTo(sum) // an encoding error would be the same on every replica
	return binary.BigEndian.Uint64(sum.Sum(nil))
}
