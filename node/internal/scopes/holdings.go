package scopes

import (
	"fmt"
	"maps"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// View reads the replicated state.
type View func(read func(*fsm.State))

// holdings are the claims of one or more apps. A route also appears without its path, and a secret that is used
// also appears without its field.
type holdings map[claim]bool

func (h holdings) add(c claim) {
	switch c.kind {
	case onReplicaPort:
		c.kind = onPort
	case onRoute, onSecretUse:
		h[claim{kind: c.kind, name: c.name}] = true
	}
	h[c] = true
}

// namesSecret reports whether any field names a secret.
func (h holdings) namesSecret(name string) bool {
	return h[claim{kind: onSecret, name: name}] || h[claim{kind: onSecretUse, name: name}]
}

// An app is what the current specs of a top-level supervisor claim.
type app struct {
	holds holdings
	lock  string // its first access to the host, if any
}

func newApp(specs []fsm.NamedSpec) app {
	a := app{holds: holdings{}}
	w := walker{rules: fieldRules, form: stored, found: func(c claim, at site) {
		a.holds.add(c)
		if c.kind == onHost && a.lock == "" {
			a.lock = fmt.Sprintf("%s has %s", at.child, at.what)
		}
	}}
	for _, spec := range specs {
		w.walk(spec)
	}
	return a
}

// readApps returns the selected apps. It walks their specs after the view, which delays Apply, has ended.
func readApps(view View, selected func(sup.Name) bool) map[sup.Name]app {
	var specs map[sup.Name][]fsm.NamedSpec
	view(func(s *fsm.State) { specs = s.AppSpecs(selected) })
	apps := make(map[sup.Name]app, len(specs))
	for name, list := range specs {
		apps[name] = newApp(list)
	}
	return apps
}

// merge returns the holdings of the selected apps together.
func merge(apps map[sup.Name]app, selected func(app) bool) holdings {
	all := holdings{}
	for _, a := range apps {
		if selected(a) {
			maps.Copy(all, a.holds)
		}
	}
	return all
}

func (a app) isLocked() bool   { return a.lock != "" }
func (a app) isUnlocked() bool { return a.lock == "" }

// HostAccess describes the first access to the host in a manifest whose networks are resolved, or returns "".
func HostAccess(manifest *sup.Spec) string {
	return newApp([]fsm.NamedSpec{{Supervisor: manifest.Name, Manifest: manifest}}).lock
}
