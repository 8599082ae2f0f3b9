package fsm

import (
	"cmp"
	"iter"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxSecretUsers bounds SecretInfo.Users.
const maxSecretUsers = 100

// SecretInfo describes one secret.
func (s *State) SecretInfo(name string) (sup.SecretInfo, *sup.Problem) {
	secret := s.secrets.Get(name)
	if secret == nil {
		return sup.SecretInfo{}, SecretNotFound(name)
	}
	return s.describeSecrets([]*Secret{secret})[0], nil
}

// SecretInfos describes up to limit secrets whose names follow after, sorted by name.
func (s *State) SecretInfos(after string, limit int) (list []sup.SecretInfo, more bool) {
	rest := slices.DeleteFunc(slices.Collect(s.secrets.All()), func(x *Secret) bool { return x.Name <= after })
	slices.SortFunc(rest, func(a, b *Secret) int { return cmp.Compare(a.Name, b.Name) })
	list = s.describeSecrets(rest[:min(len(rest), limit)])
	for i := range list {
		list[i].Supervisors = nil // only SecretInfo returns these
	}
	return list, len(rest) > limit
}

func (s *State) describeSecrets(secrets []*Secret) []sup.SecretInfo {
	list, byName := make([]sup.SecretInfo, len(secrets)), map[string]*sup.SecretInfo{}
	if len(secrets) == 0 {
		return list
	}
	var names mentions
	for i, x := range secrets {
		names.add(x.Name)
		list[i] = sup.SecretInfo{Name: x.Name, Version: x.Current.Number, Key: x.Current.KeyID, UpdatedAt: time.Unix(0, x.UpdatedAt).UTC()}
		if x.Previous != nil {
			list[i].Previous, list[i].PreviousKey = x.Previous.Number, x.Previous.KeyID
		}
		byName[x.Name] = &list[i]
	}
	seen := map[secretUser]bool{}
	addUser := func(user secretUser) *sup.SecretInfo {
		info := byName[user.secret]
		if info != nil {
			info.RoutesOnly = user.byRoute && (info.RoutesOnly || len(info.Users) == 0)
		}
		user.byRoute = false
		if info != nil && len(info.Users) < maxSecretUsers && !seen[user] {
			seen[user], info.Users = true, append(info.Users, user.Key.String())
		}
		return info
	}
	for user := range s.secretUsers(names) {
		info := addUser(user)
		if info == nil {
			continue
		}
		// A secretUser without a child stands for a whole tree, so that seen also removes repeated
		// supervisors.
		if tree := (secretUser{Key: sup.Key{Supervisor: TopLevel(user.Supervisor)}, secret: user.secret}); !seen[tree] {
			seen[tree], info.Supervisors = true, append(info.Supervisors, tree.Supervisor)
		}
	}
	for user := range s.stoppedSecretUsers() { // they are not among the supervisors to restart
		addUser(user)
	}
	return list
}

// stoppedSecretUsers yields every mention of a secret by a spec that the resume of a stopped app would start.
func (s *State) stoppedSecretUsers() iter.Seq[secretUser] {
	return func(yield func(secretUser) bool) {
		for t := range s.trees.All() {
			if t.Stopped == nil || t.Completed { // a job that has finished is no stopped app
				continue
			}
			manifest, p := s.Manifest(t.Name, 0)
			if p == nil && !(heldSpec{of: t.Name, manifest: &manifest}).secretUsers(false, yield) {
				return
			}
		}
	}
}

// UnusedSecrets returns the generated secrets that no spec or revision names and that were created
// before a wall time.
func (m *Image) UnusedSecrets(before int64) (names []string) {
	named := map[string]bool{}
	for held := range m.specs(everySpec) {
		for _, name := range held.asChild().SecretNames() {
			named[name] = true
		}
		for _, c := range held.workers(sup.AllWorkers) {
			for _, name := range routeSecrets(c.Route) {
				named[name] = true
			}
		}
	}
	for _, x := range m.secrets {
		if x.Owner != "" && x.UpdatedAt < before && !named[x.Name] {
			names = append(names, x.Name)
		}
	}
	return names
}
