package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// A copy is one directory with a volume's data, on one node. A user is a child that mounts the volume.

// Limits on named volumes.
const (
	MaxBindings = 4096
	// maxRetired bounds Volume.Retired. If a copy drops out of that list before its node has marked it as
	// retired on disk, it blocks the volume until an operator chooses between the copies.
	maxRetired = 64
)

// Volume binds the name of a volume to the directory that holds its current data. It is immutable,
// and outlives its supervisor.
type Volume struct {
	Key sup.Key `cbor:"1,keyasint"` // the top-level supervisor and the volume's name
	// Node and Copy are empty if the name is unbound. Bindings ignore the node's UUID, because a copy
	// outlives the node's data directory.
	Node sup.NodeName `cbor:"2,keyasint,omitempty"`
	Copy string       `cbor:"3,keyasint,omitempty"`
	// Retired lists the copies that must not be used again, oldest first.
	Retired []string `cbor:"4,keyasint,omitempty"`
	// Version increases when a user is about to start or the binding changes. It is 0 for a name that
	// has no record.
	Version uint64 `cbor:"5,keyasint,omitempty"`
	// Used is the last use that the bound copy has recorded on its disk, in Unix ns. Files that record an
	// earlier one are out of date. The disk is written first, so it may be ahead but never behind.
	Used int64 `cbor:"620,keyasint,omitempty" since:"6"`
	// RetiredAt has the Version at which each copy in Retired was retired. A copy that was bound at a later
	// version outdates this record, which must then come from a backup.
	RetiredAt map[string]uint64 `cbor:"621,keyasint,omitempty" since:"6"`
	// Created means that a start has bound the copy, and not an operator, so it may have begun empty.
	Created bool `cbor:"680,keyasint,omitempty" since:"6,optional"`
}

// OpenVolumes permits an incarnation to start on the given copies. A name that is unbound, and still
// has the given Version, is bound to its copy. The command is stale unless the incarnation is placed and
// all the names then have these bindings.
type OpenVolumes struct {
	User    sup.Key         `cbor:"1,keyasint"`
	Inc     sup.Incarnation `cbor:"2,keyasint"`
	Volumes []Volume        `cbor:"3,keyasint"`
}

// BindVolume binds a name to another copy, or to none, and retires the former one and those in
// Retired. It is refused unless the volume still has Version. A change of the binding is also refused
// while a user is placed.
type BindVolume struct {
	Volume Volume `cbor:"1,keyasint"`
	// With lists other volumes that are bound in the same way. Either all bindings change or none does.
	With []Volume `cbor:"2,keyasint,omitempty" since:"7"`
}

// RecordVolumeUse raises Used for each volume that is still bound to the given copy. It keeps their versions.
type RecordVolumeUse struct {
	Volumes []Volume `cbor:"1,keyasint"`
}

// VolumeKey returns the key of a volume that a child of supervisor n names.
func VolumeKey(n sup.Name, name sup.ChildID) sup.Key {
	return sup.Key{Supervisor: TopLevel(n), Child: name}
}

// VolumesOf returns the keys of the named volumes of a worker of supervisor n.
func VolumesOf(n sup.Name, c *sup.ChildSpec) (keys []sup.Key) {
	for _, m := range c.Mounts() {
		if m.Volume != "" {
			keys = append(keys, VolumeKey(n, m.Volume))
		}
	}
	return keys
}

func compareVolume(v *Volume, k sup.Key) int {
	return cmp.Or(cmp.Compare(v.Key.Supervisor, k.Supervisor), cmp.Compare(v.Key.Child, k.Child))
}

// isBoundTo reports whether the volume's current copy is the one with this ID on node n.
func (v Volume) isBoundTo(n sup.NodeName, id string) bool {
	return v.Copy != "" && v.Copy == id && v.Node == n
}
