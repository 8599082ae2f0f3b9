package backup

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	defaultEvery    = 24 * time.Hour
	defaultMaxPause = 10 * time.Second
	// The delay after a failure doubles from minRetry to maxRetry, because each attempt may pause a database.
	minRetry, maxRetry = time.Minute, 6 * time.Hour
	// longPauseRetry lets a burst of load pass before the only retry of a pause that was too long.
	longPauseRetry = 3 * time.Minute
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
	// orphaned means that no manifest names the volume, which then gets one final backup.
	orphaned bool
	// after is a time that the last backup must not precede: that of the last repair and, for the state, of the
	// newest first backup of a copy. A cluster that is recovered from an earlier state would not know of that copy.
	after int64
	// newestData, for the state, is the time of the last backup of any volume.
	newestData int64
}

func (t target) name() string { return nameOf(t.volume.Key) }

// targetsOf returns the bound volumes, followed by the state and pruning.
func targetsOf(s *fsm.State, r repository) (all []target) {
	newTarget := func(v fsm.Volume, policy sup.BackupPolicy) target {
		policy.Every = cmp.Or(policy.Every, sup.Of(defaultEvery))
		policy.Keep = cmp.Or(policy.Keep, sup.Of(defaultKeep))
		t := target{volume: v, policy: policy, record: s.Backup(v.Key)}
		if t.record.Repository != r.ID || t.record.Copy != v.Copy {
			t.record = fsm.BackupRecord{Key: v.Key, Repository: r.ID, Copy: v.Copy, Replaced: t.record.Replaced}
		}
		return t
	}
	if s.Cluster() == "" {
		return nil
	}
	prune := newTarget(fsm.Volume{Key: fsm.PruneBackup, Copy: s.Cluster()}, sup.BackupPolicy{})
	state := newTarget(fsm.Volume{Key: fsm.StateBackup, Copy: s.Cluster()}, sup.BackupPolicy{})
	state.after = prune.record.RepairedAt
	orphans := orphansOf(s)
	for _, v := range s.Volumes("") {
		if v.Copy == "" {
			continue
		}
		t := newTarget(v, policyOf(s, v.Key))
		t.orphaned, t.after = orphans[v.Key], prune.record.RepairedAt
		all = append(all, t)
		state.after = max(state.after, t.record.First)
		state.newestData = max(state.newestData, t.record.Last)
		state.policy.Keep = max(state.policy.Keep, t.policy.Keep)
	}
	return append(all, state, prune)
}

// orphansOf returns the bound volumes that no manifest names and no child has.
func orphansOf(s *fsm.State) map[sup.Key]bool {
	if !feature.FinalBackups.In(s.Version()) {
		return nil
	}
	orphans, supervisors := map[sup.Key]bool{}, map[sup.Name]bool{}
	for _, v := range s.Volumes("") {
		if v.Copy != "" {
			orphans[v.Key], supervisors[v.Key.Supervisor] = true, true
		}
	}
	for n := range supervisors {
		users := s.VolumeUsers(n)
		if last := s.LastManifest(n); last != nil {
			users = append(users, fsm.VolumeUsersOf(last)...)
			for name := range last.Backups {
				delete(orphans, fsm.VolumeKey(n, name))
			}
		}
		for _, u := range users {
			for _, k := range u.Volumes {
				delete(orphans, k)
			}
		}
	}
	return orphans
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

// isFinal reports whether an orphaned volume has been saved since its last use.
func (t target) isFinal() bool { return t.orphaned && t.record.Final == t.volume.Version }

// precedes reports whether the last success began before a time. One in the future is from a wrong clock.
func (t target) precedes(event int64, now time.Time) bool {
	return t.record.Last < event && event < now.UnixNano()
}

// isDue reports whether the target should run now.
func (t target) isDue(now time.Time) bool {
	r := t.record
	last, wait := r.Last, t.policy.Every.Std()
	switch outdated := last == 0 || t.precedes(t.after, now); {
	case t.policy.Method == sup.BackupOff, t.isFinal() && !outdated:
		return false
	case r.FailedAt != 0:
		last, wait = r.FailedAt, t.retryDelay()
	case outdated, t.orphaned, r.Damaged && r.RepairedAt == 0: // the last is an interrupted repair
		return true
	}
	age := now.Sub(time.Unix(0, last))
	return age >= wait || age < -maxSkew
}

// retryDelay returns the time between the last failure and the next attempt.
func (t target) retryDelay() time.Duration {
	r, every := t.record, t.policy.Every.Std()
	least := minRetry
	switch {
	case r.FailedPolicy != "" && r.FailedPolicy != t.policyDigest():
		return 0
	case r.LongPauses > 1:
		return every
	case r.LongPauses == 1:
		least = longPauseRetry
	}
	return min(max(time.Duration(r.FailedAt-r.FailingSince), least), maxRetry, every)
}

func (t target) policyDigest() string {
	text, _ := json.Marshal(t.policy) // all its fields can be encoded
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// lagsBehind reports whether the target is the state, has changed, and was saved before the newest data. After a
// failure, isDue decides.
func (t target) lagsBehind(s *fsm.State, now time.Time) bool {
	return t.record.FailedAt == 0 && t.precedes(t.newestData, now) && t.record.Contents != contentsOf(s)
}

// contentsOf returns a digest of the parts of the state that must match the data of a rebuilt cluster.
func contentsOf(s *fsm.State) string {
	sum := sha256.New()
	for rec := range s.Supervisors() {
		if rec.Name.Depth() > 1 {
			continue
		}
		fmt.Fprintln(sum, rec.Name, s.ETag(rec.Name), rec.Status == sup.StatusStopped)
		if len(s.Volumes(rec.Name)) == 0 {
			continue
		}
		for _, u := range s.VolumeUsers(rec.Name) {
			if c := s.Child(u.Key); c != nil && c.Halted { // such as a former primary
				fmt.Fprintln(sum, c.Key)
			}
		}
	}
	for x := range s.Secrets() {
		if x.Name != secret.NotifyPosted { // it changes with every notification, and no data depends on it
			fmt.Fprintln(sum, x.Name, x.Current.Number, x.Current.KeyID, x.UpdatedAt)
		}
	}
	if tokens := s.Tokens(); tokens != nil {
		fmt.Fprintln(sum, tokens.Index)
	}
	for _, v := range s.Volumes("") {
		fmt.Fprintln(sum, v.Key, v.Node, v.Copy)
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil))
}

// isOverdue reports whether half an interval has passed since a backup should have succeeded.
func (t target) isOverdue(now time.Time) bool {
	since, every := cmp.Or(t.record.Last, t.record.FailingSince), t.policy.Every.Std()
	if t.orphaned || t.record.Final != 0 { // it has had no schedule to keep
		since = t.record.FailingSince
	}
	if t.policy.Method == sup.BackupOff || t.isFinal() || since == 0 {
		return false
	}
	return now.Sub(time.Unix(0, since)) > every+max(every/2, minGrace)
}

// failed returns the target's record after a failure.
func (t target) failed(f volumes.Failure, now time.Time) fsm.BackupRecord {
	r := t.record
	if !f.LongPause || r.FailedPolicy != t.policyDigest() {
		r.LongPauses = 0
	}
	if f.LongPause {
		r.LongPauses++
	}
	r.FailedAt, r.FailedPolicy = now.UnixNano(), t.policyDigest()
	r.Failure, r.Output = f.Cause, f.Output
	r.FailingSince = cmp.Or(r.FailingSince, r.FailedAt)
	return r
}

// succeeded returns the target's record after a success.
func (t target) succeeded(began, now time.Time) fsm.BackupRecord {
	was := t.record
	r := fsm.BackupRecord{
		Key: was.Key, Repository: was.Repository, Copy: was.Copy, Replaced: was.Replaced, RepairedAt: was.RepairedAt,
		First: cmp.Or(was.First, began.UnixNano()), Last: began.UnixNano(), Duration: int64(now.Sub(began)),
	}
	if t.orphaned {
		r.Final = t.volume.Version
	}
	return r
}
