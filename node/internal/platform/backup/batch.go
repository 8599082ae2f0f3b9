package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

// groupOf returns the children that have a volume, or share volumes with those, in the order of the manifest.
func groupOf(s *fsm.State, k sup.Key) []fsm.VolumeUser {
	users := s.VolumeUsers(k.Supervisor)
	group := fsm.VolumeGroup(fsm.VolumeUser{Volumes: []sup.Key{k}}, users)
	return slices.DeleteFunc(users, func(u fsm.VolumeUser) bool {
		return !slices.ContainsFunc(group, func(member fsm.VolumeUser) bool { return member.Key == u.Key })
	})
}

// batch is the work of one run.
type batch struct {
	targets  []target
	source   volumes.Source
	order    uint64 // see run
	contents string // of the state, if that is the target
	// unsettled means that a child is starting or stopping, so the schedule should wait.
	unsettled bool
	err       error // why the run must fail
}

// batchOf returns the run that includes t. Volumes with the method pause that share a child are saved together.
func batchOf(s *fsm.State, t target, all []target) batch {
	b := batch{
		targets: []target{t}, source: volumes.Source{Policy: t.policy},
		order: sup.Incarnation{Gen: s.Gen(), Index: s.Index()}.Token(),
	}
	if t.volume.Key == fsm.StateBackup {
		b.contents = contentsOf(s)
	}
	if t.volume.Key.Supervisor == "" {
		return b
	}
	group := groupOf(s, t.volume.Key)
	has := func(u fsm.VolumeUser, t target) bool { return slices.Contains(u.Volumes, t.volume.Key) }
	if t.policy.Method == sup.BackupPause {
		for _, other := range all {
			if other.volume.Key != t.volume.Key && other.policy.Method == sup.BackupPause && other.volume.Node == t.volume.Node &&
				slices.ContainsFunc(group, func(u fsm.VolumeUser) bool { return has(u, other) }) {
				b.targets, b.source.Policy.MaxPause = append(b.targets, other), max(b.source.Policy.MaxPause, other.policy.MaxPause)
			}
		}
	}
	for _, member := range b.targets {
		b.source.Volumes = append(b.source.Volumes, member.volume)
	}
	group = slices.DeleteFunc(group, func(u fsm.VolumeUser) bool {
		return !slices.ContainsFunc(b.targets, func(t target) bool { return has(u, t) })
	})
	inUse := false
	for _, u := range group {
		if c := s.Child(u.Key); c != nil && c.Phase != fsm.Unplaced {
			inUse, b.unsettled = true, b.unsettled || c.Phase != fsm.Running && t.policy.Method != sup.BackupLive
		}
	}
	switch {
	case !inUse && t.policy.Method != sup.BackupLive:
		b.source.Policy = sup.BackupPolicy{}
	case t.policy.Method == sup.BackupCommand, t.policy.Method == sup.BackupPostgres:
		b.source.Child, b.source.Inc, b.err = commandChild(s, t, group)
	}
	return b
}

// commandChild returns the incarnation in which the command of a volume runs.
func commandChild(s *fsm.State, t target, users []fsm.VolumeUser) (k sup.Key, inc sup.Incarnation, err error) {
	if name := t.policy.Child; name != "" {
		users = slices.DeleteFunc(users, func(u fsm.VolumeUser) bool {
			_, parents, _ := strings.Cut(string(u.Key.Supervisor)+"/", "/")
			return parents+string(u.Key.Child) != name && parents+string(u.Spec.ManifestID()) != name
		})
	}
	if len(users) > 1 { // such as a console of run --from
		users = slices.DeleteFunc(users, func(u fsm.VolumeUser) bool { return u.Spec.Restart == sup.Temporary })
	}
	if len(users) != 1 {
		return k, inc, fmt.Errorf("set backups.%s.child to the child with this volume in which the command should run", t.volume.Key.Child)
	}
	c := s.Child(users[0].Key)
	if c == nil || c.Phase != fsm.Running {
		return k, inc, fmt.Errorf("%s is not running, so the backup command cannot run in it", users[0].Key)
	}
	return c.Key, c.Inc, nil
}
