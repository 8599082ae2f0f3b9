package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

func (s *Service) describe(server service.Server) (status sup.BackupStatus) {
	server.View(func(state *fsm.State) { status = s.statusOf(state) })
	status.Tasks = s.queue.list()
	return status
}

func (s *Service) statusOf(state *fsm.State) sup.BackupStatus {
	r, err := s.writable(state)
	status := sup.BackupStatus{Repository: r.shown(), Backups: []sup.BackupInfo{}, Restore: s.progress.Load()}
	if warning := s.incomplete.Load(); warning != nil {
		status.Warning = *warning
	}
	if err != nil {
		status.Problem = err.Error()
	}
	at := func(ns int64) (t time.Time) {
		if ns != 0 {
			t = time.Unix(0, ns).UTC()
		}
		return t
	}
	for _, t := range targetsOf(state, r) {
		rec := t.record
		if rec.Damaged {
			status.Damage = describeDamage(rec)
		}
		if t.policy.Method == sup.BackupOff && !t.orphaned { // no later run would clear the failure
			rec.FailedAt, rec.Failure, rec.Output = 0, "", ""
		}
		status.Backups = append(status.Backups, sup.BackupInfo{
			Name: t.name(), Method: t.policy.Method, Every: t.policy.Every, Last: at(rec.Last), Size: rec.Size,
			Duration: sup.Duration(rec.Duration).Round(time.Millisecond), Overdue: t.isOverdue(time.Now()),
			FailedAt: at(rec.FailedAt), Failure: rec.Failure, Output: rec.Output, Replaced: rec.Replaced,
			Final: t.isFinal(), Mismatch: rec.Mismatch,
		})
	}
	return status
}

func describeDamage(rec fsm.BackupRecord) string {
	switch {
	case rec.RepairedAt == 0:
		return "the backup repository is damaged, and its index is not repaired yet"
	case len(rec.Broken) == 0:
		return "the backup repository is damaged, but its index was repaired and no snapshot is known to be broken"
	}
	return "the backup repository is damaged, and these snapshots are broken: " + nameSnapshots(rec.Broken)
}

// Status describes the last backup of each volume and of the state.
func (s *Service) Status(ctx context.Context) (sup.BackupStatus, error) {
	return s.status.Call(ctx, struct{}{})
}

func (s *Service) problemKinds() (kinds []service.ProblemKind) {
	for _, k := range []*health.Kind{
		health.BackupDamaged, health.BackupOverdue, health.BackupFailed, health.BackupMissing, health.BackupPrune,
	} {
		kinds = append(kinds, service.StateProblem(s.host, k, func(state *fsm.State) []service.Problem {
			if !feature.Backups.In(state.Version()) {
				return nil
			}
			return problemsOf(s.statusOf(state))[k]
		}))
	}
	return append(kinds, service.StateProblem(s.host, health.ServiceDown, s.strandedChildren))
}

// strandedChildren finds the children that finishRestores has yet to start. They look as if an operator had
// stopped them, so nothing else reports their outage.
func (s *Service) strandedChildren(state *fsm.State) (found []service.Problem) {
	if s.progress.Load() != nil || state.Held() {
		return nil
	}
	for _, k := range state.Backup(fsm.RestoreBackup).Stopped {
		if startCommand(state, k) != nil {
			p := service.WorkloadProblem(k.Supervisor,
				"%s is down: a restore has stopped it, and the leader keeps trying to start it; see the leader's log", k)
			found = append(found, p.About(k.String()))
		}
	}
	return found
}

// problemsOf returns problems by their kind. They contain no output of programs, and no text that changes as
// time passes.
func problemsOf(status sup.BackupStatus) map[*health.Kind][]service.Problem {
	found := map[*health.Kind][]service.Problem{}
	for _, b := range status.Backups {
		k, what := keyOf(b.Name), "volume "+b.Name
		add := func(kind *health.Kind, format string, args ...any) {
			found[kind] = append(found[kind], service.WorkloadProblem(k.Supervisor, format, args...).About(b.Name))
		}
		if k == fsm.StateBackup {
			what = "the cluster's state"
		}
		switch {
		case b.Method == sup.BackupOff, b.Final:
		case status.Problem == errNotSetUp.Error():
			if k.Supervisor != "" {
				add(health.BackupMissing,
					"%s has no backup and would be lost with its host; run `supnode backups setup`, or set backups: {%s: off} in the manifest",
					what, k.Child)
			}
		case status.Problem != "":
			if k == fsm.StateBackup {
				add(health.BackupMissing, "%s", status.Problem)
			}
		case k == fsm.PruneBackup:
			if status.Damage != "" {
				add(health.BackupDamaged, "%s", status.Damage)
			} else if b.Failure != "" {
				add(health.BackupPrune,
					"old backups could not be deleted: %s; see `supnode backups list`, then run `supnode backups run prune`", b.Failure)
			}
		default:
			if b.Failure != "" {
				add(health.BackupFailed, "the last backup of %s failed: %s; see `supnode backups list`", what, b.Failure)
			}
			if b.Overdue {
				add(health.BackupOverdue, "the backup of %s is overdue: %s; try `supnode backups run %s`", what, lastSuccess(b), b.Name)
			} else if b.Last.IsZero() && b.Failure == "" {
				if k != fsm.StateBackup { // the copy before a move or a restore may have backups
					what = "the current copy of " + what
				}
				add(health.BackupMissing, "%s has no backup yet; wait for it, or run `supnode backups run %s`", what, b.Name)
			}
		}
	}
	return found
}

func lastSuccess(b sup.BackupInfo) string {
	if b.Last.IsZero() {
		return "none has succeeded"
	}
	return fmt.Sprintf("the last one is from %s", b.Last.Format(time.RFC3339))
}
