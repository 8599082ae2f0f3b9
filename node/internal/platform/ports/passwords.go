package ports

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/secret/password"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	sup "github.com/supnode/supnode/supervisor"
)

// Nodes fetch the passwords of routes together with the certificates, and get only digests.

// routeWithPassword returns the first route whose password names a secret, or nil.
func (t *table) routeWithPassword(secret string) *fsm.Route {
	if i := slices.IndexFunc(t.Routes, func(r fsm.Route) bool { return r.PasswordSecret() == secret }); i >= 0 && secret != "" {
		return &t.Routes[i]
	}
	return nil
}

// passwordsOf returns the passwords among the secrets that a node holds.
func passwordsOf(held map[string]certificate) map[string]proxy.Passwords {
	all := map[string]proxy.Passwords{}
	for name, c := range held {
		if c.Passwords != nil {
			all[name] = proxy.Passwords{Version: c.Version, Passwords: c.Passwords}
		}
	}
	return all
}

// checkPasswords refuses a new value of a secret that would lock every visitor out of a route.
func (t *table) checkPasswords(name string, value []byte) *sup.Problem {
	route := t.routeWithPassword(name)
	if route == nil {
		return nil
	}
	if _, err := password.Parse(value); err != nil {
		return &sup.Problem{Code: sup.CodeConflict, Name: name, Detail: fmt.Sprintf(
			"the route of %s cannot use this value of secret %q as its password: %s; nothing was changed", route.Host, name, err)}
	}
	return nil
}
