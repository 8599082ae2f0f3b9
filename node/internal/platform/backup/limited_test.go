package backup

import (
	"context"
	"testing"

	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

func TestLimitedTokenSeesAndCancelsOnlyItsTasks(t *testing.T) {
	l, _ := newWorld(t).leader()
	grant := &auth.Grant{Role: sup.RoleOperator, Scope: auth.Scope{Apps: []string{"blog"}}}
	l.config.GrantOf = func(context.Context) (*auth.Grant, error) { return grant, nil }
	for _, described := range []sup.BackupTask{
		{ID: "running", Action: actionRestore, Name: "other/data"}, {ID: "all", Action: actionBackup},
		{ID: "backup", Action: actionBackup, Name: "blog/data"}, {ID: "restore", Action: actionRestore, Name: "blog/data"},
		{ID: "running", Action: actionBackup, Name: "blog/data"},
	} {
		l.queue.tasks = append(l.queue.tasks, &task{BackupTask: described})
	}
	for id, isAllowed := range map[string]bool{"backup": true, "restore": false, "running": false, "all": false, "": false, "none": false} {
		if err := l.authorizeCancel(t.Context(), id); (err == nil) != isAllowed {
			t.Errorf("canceling %q: got %v, want it allowed: %t", id, err, isAllowed)
		}
	}
	status := visibleStatus(sup.BackupStatus{Tasks: l.queue.list(), Restore: &sup.RestoreProgress{}}, grant)
	if len(status.Tasks) != 3 || status.Restore != nil {
		t.Errorf("the token sees %+v, want its three tasks and no progress", status)
	}
}
