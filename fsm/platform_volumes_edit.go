package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A copy is one directory with a volume's data, identified by Volume.Copy. A volume is bound to its
// current copy, and unbound while Copy is empty. A retired copy must not be used again. A user is a child
// that mounts the volume.

// openVolumes lets a starting child use the copies that its node has found, and binds the unbound volumes
// to them.
func (tx *txn) openVolumes(c *OpenVolumes) Result {
	user := tx.Child(c.User)
	isStarting := user != nil && user.Phase == Placed && user.Inc == c.Inc
	if !isStarting || c.Inc.Gen != tx.gen || tx.isLost(user) {
		return stale()
	}
	for _, want := range c.Volumes {
		v := tx.Volume(want.Key)
		changedWhileUnbound := v.Copy == "" && v.Version != want.Version
		boundToAnotherCopy := v.Copy != "" && !v.isBoundTo(want.Node, want.Copy)
		if changedWhileUnbound || boundToAnotherCopy {
			return stale()
		}
	}
	if p := tx.makeRoomForVolumes(c.Volumes...); p != nil {
		return refused(p)
	}
	for _, want := range c.Volumes {
		v := tx.Volume(want.Key)
		v.Created = v.Created || v.Copy == "" && tx.has(feature.Backups)
		v.Node, v.Copy = want.Node, want.Copy
		tx.storeVolume(v)
	}
	return Result{Status: OK}
}

func (tx *txn) bindVolume(c *BindVolume) Result {
	all := append([]Volume{c.Volume}, c.With...)
	for _, next := range all {
		if p := tx.checkBinding(next); p != nil {
			return refused(p)
		}
	}
	if p := tx.makeRoomForVolumes(all...); p != nil {
		return refused(p)
	}
	for _, next := range all {
		tx.storeBinding(next)
	}
	return done(c.Volume.Key.Supervisor, "")
}

// checkBinding refuses the binding next if the volume has changed since it was read, or if a user may be
// running on the copy that next replaces, which cannot be ruled out during the hold after a restore.
func (tx *txn) checkBinding(next Volume) *sup.Problem {
	v := tx.Volume(next.Key)
	conflict := func(format string, args ...any) *sup.Problem {
		return &sup.Problem{Code: sup.CodeConflict, Supervisor: v.Key.Supervisor, Detail: fmt.Sprintf(format, args...)}
	}
	if v.Version != next.Version {
		return conflict("volume %s was used or changed meanwhile, so nothing was done; stop its users and try again", v.Key)
	}
	if v.Copy != next.Copy || v.Node != next.Node {
		if tx.onHold { // children from before the restore may still be running
			return conflict("volume %s cannot be changed until the restored cluster has released its hold; try again shortly", v.Key)
		}
		for _, u := range tx.VolumeUsers(v.Key.Supervisor) {
			if u.Placed && slices.Contains(u.Volumes, v.Key) {
				return conflict("volume %s is in use; run `supnode stop %s` first", v.Key, u.Key)
			}
		}
	}
	return nil
}

// storeBinding stores the binding next, and retires the copy that it replaces.
func (tx *txn) storeBinding(next Volume) {
	v := tx.Volume(next.Key)
	retired := slices.Concat(v.Retired, next.Retired, []string{v.Copy})
	next.Retired = nil
	for _, id := range retired {
		if id != "" && id != next.Copy && !slices.Contains(next.Retired, id) {
			next.Retired = append(next.Retired, id)
		}
	}
	next.Retired = next.Retired[max(0, len(next.Retired)-maxRetired):]
	next.Used, next.RetiredAt = 0, nil
	if v.Copy == next.Copy && v.Node == next.Node {
		next.Used = v.Used
	}
	if len(next.Retired) > 0 && tx.has(feature.VolumeUse) {
		next.RetiredAt = map[string]uint64{}
		for _, id := range next.Retired {
			next.RetiredAt[id] = tx.volumeVersion()
			if id != v.Copy && slices.Contains(v.Retired, id) { // an earlier retirement keeps its version
				next.RetiredAt[id] = cmp.Or(v.RetiredAt[id], v.Version)
			}
		}
	}
	next.Created = v.Created && next.Copy == v.Copy
	tx.storeVolume(next)
}

func (tx *txn) recordVolumeUse(c *RecordVolumeUse) Result {
	tx.volumes = slices.Clone(tx.volumes)
	for _, used := range c.Volumes {
		i, exists := slices.BinarySearchFunc(tx.volumes, used.Key, compareVolume)
		if v := tx.Volume(used.Key); exists && v.isBoundTo(used.Node, used.Copy) && v.Used < used.Used {
			v.Used = used.Used
			tx.volumes[i] = &v
		}
	}
	return Result{Status: OK}
}

func (tx *txn) volumeVersion() uint64 { return sup.Incarnation{Gen: tx.gen, Index: tx.index}.Token() }

// makeRoomForVolumes drops the records of unbound names if the new ones would exceed MaxBindings. If that
// would not make enough room, it drops nothing and returns a problem.
func (tx *txn) makeRoomForVolumes(volumes ...Volume) *sup.Problem {
	added := 0
	for _, v := range volumes {
		if tx.Volume(v.Key).Version == 0 { // the volume has no record yet
			added++
		}
	}
	if len(tx.volumes)+added <= MaxBindings {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(tx.volumes), func(v *Volume) bool {
		return v.Copy == "" && !slices.ContainsFunc(volumes, func(w Volume) bool { return w.Key == v.Key })
	})
	if len(kept)+added > MaxBindings {
		return tx.quota("", "", "named volumes", MaxBindings)
	}
	tx.volumes = kept
	return nil
}

// storeVolume gives a record a new version and stores it.
func (tx *txn) storeVolume(v Volume) {
	if old := tx.Volume(v.Key); old.Node != v.Node && len(tx.members) > 0 {
		tx.noteNode(tx.members[0].node.Name) // any node makes the leader look at the waiting children again
	}
	v.Version = tx.volumeVersion()
	i, exists := slices.BinarySearchFunc(tx.volumes, v.Key, compareVolume)
	tx.volumes = slices.Clone(tx.volumes)
	if exists {
		tx.volumes[i] = &v
	} else {
		tx.volumes = slices.Insert(tx.volumes, i, &v)
	}
}
