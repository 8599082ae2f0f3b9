package scopes

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// CheckQuery refuses a read that the token may not make. The caller must limit the lists that it allows.
func (c *Checker) CheckQuery(q backend.Query) *sup.Problem {
	orAll := func(name sup.Name) *sup.Problem {
		if name == "" {
			return nil
		}
		return c.grant.CheckApp(name)
	}
	switch q.Kind {
	case backend.QuerySupervisors, backend.QuerySecrets, backend.QueryEvents, backend.QueryNodes, backend.QueryNode,
		backend.QueryServers:
		return nil
	case backend.QueryCluster:
		if q.Set == nil {
			return nil
		}
	case backend.QueryChildren:
		return orAll(q.Supervisor)
	case backend.QuerySchedules:
		k := cmp.Or(q.Schedules, &sup.Key{})
		if k.Child == "" {
			return orAll(k.Supervisor)
		}
		return c.grant.CheckApp(k.Supervisor)
	case backend.QuerySupervisor, backend.QueryChild, backend.QueryCount, backend.QueryPlace, backend.QueryCheckpoint:
		if q.Name == "" {
			return cmp.Or(c.grant.CheckApp(q.Supervisor), orAll(q.StateAt))
		}
	case backend.QueryHistory, backend.QueryManifest:
		return cmp.Or(c.grant.CheckApp(q.Supervisor), c.checkOperator())
	case backend.QueryAlarms:
		return cmp.Or(c.grant.CheckApp(cmp.Or(q.Alarms, &sup.Key{}).Supervisor), c.checkOperator())
	case backend.QueryChanges:
		switch {
		case q.Manifest != nil:
			return c.CheckRequest(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: *q.Manifest}})
		case q.Scale != nil:
			return c.CheckChange(q.Scale.Set.Supervisor)
		}
	}
	return c.refuseCluster()
}

// VisibleSecrets returns the secrets that the token may use or that its apps name, without their outside users.
func (c *Checker) VisibleSecrets(all []sup.SecretInfo) (visible []sup.SecretInfo) {
	named := merge(c.own(), func(app) bool { return true })
	for _, use := range c.scope.Uses {
		named.add(claim{kind: onSecretUse, name: use.Secret})
	}
	for _, s := range all {
		if named.namesSecret(s.Name) || c.scope.HasSecret(s.Name) || c.scope.HasApp(c.ownerOf(s.Name)) {
			s.Users = slices.DeleteFunc(s.Users, func(user string) bool { return !c.scope.HasApp(sup.Name(user)) })
			s.Supervisors = slices.DeleteFunc(s.Supervisors, func(name sup.Name) bool { return !c.scope.HasApp(name) })
			visible = append(visible, s)
		}
	}
	return visible
}
