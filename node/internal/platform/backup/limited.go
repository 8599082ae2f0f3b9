package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/node/internal/scopes"
	sup "github.com/supnode/supnode/supervisor"
)

// A job runs on the leader's own authority, so a token that is limited to apps is checked here. The names all, state
// and prune have no app, and are therefore refused.

// authorizeJob refuses a job that the client of ctx may not start.
func (l leader) authorizeJob(ctx context.Context, q jobRequest) (grant *auth.Grant, err error) {
	grant, err = l.config.GrantOf(ctx)
	if grant == nil || q.Started { // a job's ID is known only to the node that has started it
		return grant, err
	}
	checker, p := scopes.New(grant, l.server.View), (*sup.Problem)(nil)
	switch {
	case q.SetUp != nil:
		p = grant.Refuse("is limited to apps, so it cannot set up backups")
	case q.History != nil:
		p = grant.CheckApp(keyOf(*q.History).Supervisor)
	case q.Run != nil:
		p = checker.CheckChange(keyOf(*q.Run).Supervisor)
	case q.Restore != nil && q.Restore.All:
		p = grant.CheckApp("")
	case q.Restore != nil && q.Restore.From != "": // the data of a locked app could give access to its host
		p = cmp.Or(checker.CheckData(keyOf(q.Restore.Volume).Supervisor), checker.CheckData(keyOf(q.Restore.From).Supervisor))
	case q.Restore != nil:
		p = checker.CheckData(keyOf(q.Restore.Volume).Supervisor)
	}
	if p != nil {
		return nil, p
	}
	return grant, nil
}

// authorizeCancel refuses to cancel any task but one that the client of ctx could have started.
func (l leader) authorizeCancel(ctx context.Context, id string) error {
	grant, err := l.config.GrantOf(ctx)
	if grant == nil {
		return err
	}
	tasks := slices.DeleteFunc(l.queue.list(), func(t sup.BackupTask) bool { return t.ID != id })
	isForeign := func(t sup.BackupTask) bool { return !shows(grant, t.Name) }
	if len(tasks) == 0 || slices.ContainsFunc(tasks, isForeign) { // a client chooses the ID of a restore
		return grant.Refuse("can cancel only a task of its apps; pass an ID from `supnode backups list`")
	}
	checker := scopes.New(grant, l.server.View)
	for _, t := range tasks {
		check := checker.CheckChange
		if t.Action == actionRestore {
			check = checker.CheckData
		}
		if p := check(keyOf(t.Name).Supervisor); p != nil {
			return p
		}
	}
	return nil
}

func shows(grant *auth.Grant, name string) bool { return grant.Scope.HasApp(keyOf(name).Supervisor) }

// visibleStatus returns the part of a status that concerns the apps of a grant, which may be nil.
func visibleStatus(status sup.BackupStatus, grant *auth.Grant) sup.BackupStatus {
	if grant == nil {
		return status
	}
	if len(status.Tasks) == 0 || !shows(grant, status.Tasks[0].Name) {
		status.Restore = nil
	}
	status.Backups = slices.DeleteFunc(slices.Clone(status.Backups), func(b sup.BackupInfo) bool { return !shows(grant, b.Name) })
	status.Tasks = slices.DeleteFunc(slices.Clone(status.Tasks), func(t sup.BackupTask) bool { return !shows(grant, t.Name) })
	status.Warning = "" // it may quote restic about any snapshot
	return status
}
