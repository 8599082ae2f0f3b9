package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	defaultEvery    = 24 * time.Hour
	defaultMaxPause = 10 * time.Second
	// The delay after a failure doubles from minRetry to maxRetry, because each attempt may pause a database.
	minRetry, maxRetry = time.Minute, 6 * time.Hour
	// minGrace is the least time by which a backup must be late to be overdue.
	minGrace = 15 * time.Minute
	// maxSkew is how far a record may be in the future before the clock that wrote it is taken to be wrong.
	maxSkew = time.Hour
)

// A target is something that the leader does periodically: the backup of a volume or of the state, or pruning.
type target struct {
	volume fsm.Volume       // for the state, Copy is the ID of the cluster
	policy sup.BackupPolicy // with its defaults
	record fsm.BackupRecord // of this copy and repository
	// after, for the state, is the newest first backup of a copy. A cluster that is recovered from an earlier
	// state would not know of that copy, and would start on an empty volume.
	after int64
}

func (t target) name() string { return nameOf(t.volume.Key) }

// targetsOf returns the bound volumes, followed by the state and pruning.
func targetsOf(s *fsm.State, r repository) (all []target) {
	var newest int64
	for _, v := range append(s.Volumes(""), fsm.Volume{Key: fsm.StateBackup, Copy: s.Cluster()}, fsm.Volume{Key: fsm.PruneBackup, Copy: s.Cluster()}) {
		if v.Copy == "" {
			continue
		}
		t := target{volume: v, record: s.Backup(v.Key)}
		if t.record.Repository != r.ID || t.record.Copy != v.Copy {
			t.record = fsm.BackupRecord{Key: v.Key, Repository: r.ID, Copy: v.Copy, Replaced: t.record.Replaced}
		}
		if v.Key.Supervisor != "" {
			t.policy, newest = policyOf(s, v.Key), max(newest, t.record.First)
		}
		t.policy.Every = cmp.Or(t.policy.Every, sup.Of(defaultEvery))
		if v.Key == fsm.StateBackup {
			t.after = newest
		}
		all = append(all, t)
	}
	return all
}

func policyOf(s *fsm.State, k sup.Key) (p sup.BackupPolicy) {
	if rec := s.Supervisor(k.Supervisor); rec != nil && rec.Status != sup.StatusStopped {
		p = rec.Spec.Backups[k.Child]
	} else if last := s.LastManifest(k.Supervisor); last != nil {
		p = last.Backups[k.Child]
	}
	if p.Method == "" && len(p.Command) > 0 {
		p.Method = sup.BackupCommand
	}
	p.Method, p.MaxPause = cmp.Or(p.Method, sup.BackupPause), cmp.Or(p.MaxPause, sup.Of(defaultMaxPause))
	return p
}

// isDue reports whether the target should run now.
func (t target) isDue(now time.Time) bool {
	r, every := t.record, t.policy.Every.Std()
	last, wait := r.Last, every
	switch {
	case t.policy.Method == sup.BackupOff:
		return false
	case r.FailedAt != 0:
		last, wait = r.FailedAt, min(max(time.Duration(r.FailedAt-r.FailingSince), minRetry), maxRetry, every)
	case last == 0 || last < t.after && t.after < now.UnixNano():
		return true
	}
	age := now.Sub(time.Unix(0, last))
	return age >= wait || age < -maxSkew
}

// isOverdue reports whether half an interval has passed since a backup should have succeeded.
func (t target) isOverdue(now time.Time) bool {
	since, every := cmp.Or(t.record.Last, t.record.FailingSince), t.policy.Every.Std()
	return t.policy.Method != sup.BackupOff && since != 0 && now.Sub(time.Unix(0, since)) > every+max(every/2, minGrace)
}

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
	targets []target
	source  volumes.Source
	order   uint64 // see run
	// unsettled means that a child is starting or stopping, so the schedule should wait.
	unsettled bool
	err       error // why the run must fail
}

// batchOf returns the run that includes t. Volumes with the method pause that share a child are saved together.
func batchOf(s *fsm.State, t target, all []target) batch {
	b := batch{targets: []target{t}, source: volumes.Source{Policy: t.policy}, order: sup.Incarnation{Gen: s.Gen(), Index: s.Index()}.Token()}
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
	case t.policy.Method == sup.BackupCommand:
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
	if len(users) != 1 {
		return k, inc, fmt.Errorf("set backups.%s.child to the child with this volume in which the command should run", t.volume.Key.Child)
	}
	c := s.Child(users[0].Key)
	if c == nil || c.Phase != fsm.Running {
		return k, inc, fmt.Errorf("%s is not running, so the backup command cannot run in it", users[0].Key)
	}
	return c.Key, c.Inc, nil
}
