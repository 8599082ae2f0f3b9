package admission

import (
	"cmp"
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/appid"
	sup "github.com/supnode/supnode/supervisor"
)

// checkAccounts refuses a command whose account would have the user ID of another app, whose files it could then
// read. An account that the app uses already is not refused.
func (r *candidate) checkAccounts(context.Context) (p *sup.Problem) {
	app := fsm.TopLevel(r.Spec.Name)
	for account := range accountsOf(r.Spec, app) {
		r.View(func(s *fsm.State) {
			if !sharesID(s, account) {
				return
			}
			if current, _ := s.Manifest(account, 0); !accountsOf(&current, account)[account] {
				p = &sup.Problem{Code: sup.CodeConflict, Supervisor: app, Detail: fmt.Sprintf(
					"the name %s leads to the same user ID as that of another app; choose another name", account)}
			}
		})
	}
	return p
}

// accountsOf returns the apps under whose accounts the commands of a spec run.
func accountsOf(spec *sup.Spec, app sup.Name) map[sup.Name]bool {
	accounts := map[sup.Name]bool{}
	for _, c := range spec.Workers(spec.Name, sup.AllWorkers) {
		if c.Behavior != sup.ExecBehavior && c.FlatCommand == nil {
			continue
		}
		if args, _ := sup.ParseExecArgs(c.SpawnArgs()); args.Image == "" {
			accounts[cmp.Or(args.AccountOf, app)] = true
		}
	}
	return accounts
}

// sharesID reports whether another app, or the volume of a removed one, has the user ID of an app.
func sharesID(s *fsm.State, app sup.Name) bool {
	id := appid.Of(string(app))
	collides := func(name sup.Name) bool {
		name = fsm.TopLevel(name)
		return name != app && appid.Of(string(name)) == id
	}
	for other := range s.Supervisors() {
		if collides(other.Name) {
			return true
		}
	}
	for _, v := range s.Volumes("") {
		if collides(v.Key.Supervisor) {
			return true
		}
	}
	return false
}
