package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/internal/secret/password"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	"github.com/supnode/supnode/node/internal/platform/certs"
	sup "github.com/supnode/supnode/supervisor"
)

// checkRoutes refuses certificates and passwords that the nodes could not use, routes that no node would serve, and
// published ports that routes need. Apply refuses duplicates.
func (r *candidate) checkRoutes(ctx context.Context) *sup.Problem {
	if r.Kind == fsm.IntentRestart {
		return nil
	}
	seen, listens := map[sup.Key]bool{}, false
	for k, c := range r.Spec.Workers(r.Spec.Name, sup.DeclaredWorkers) {
		listens = listens || c.Route != nil || len(c.Publish) > 0
		if k.Child = c.ManifestID(); c.Route != nil && !seen[k] {
			seen[k] = true
			if field, why := r.checkRoute(k, c.Route); why != "" {
				return sup.InvalidSpec([]sup.FieldError{{Location: field, Message: fmt.Sprintf("%s cannot have its route: %s", k, why)}})
			}
		}
	}
	var next fsm.Services
	if listens && !r.Once {
		r.View(func(s *fsm.State) { next = s.ListenersWith(r.Spec, r.Kind != fsm.IntentAdd) })
	}
	if len(next.Routes) == 0 || len(next.Ports) == 0 {
		return nil
	}
	return r.CheckRoutePorts(ctx, next)
}

// checkPasswords explains why no visitor could pass the password of a route, or returns "".
func (r *candidate) checkPasswords(route *sup.Route) (why string) {
	var stored *fsm.Secret
	r.View(func(s *fsm.State) { stored = s.Secret(route.PasswordSecret()) })
	if stored == nil {
		return "" // Apply refuses a missing secret
	}
	value, err := r.Keys.Value(stored)
	if err != nil {
		return err.Error()
	}
	if _, err := password.Parse(value); err != nil {
		return fmt.Sprintf("secret %q is unusable as a password: %s", stored.Name, err)
	}
	return ""
}

func (r *candidate) checkRoute(k sup.Key, route *sup.Route) (field, why string) {
	if why := r.checkPasswords(route); why != "" {
		return "route.password", why
	}
	var stored *fsm.Secret
	members := 0
	r.View(func(s *fsm.State) {
		stored = s.Secret(route.Secret())
		for _, name := range route.Nodes {
			if s.Node(name) != nil {
				members++
			} else {
				r.warn(warning.Start, fmt.Sprintf("%s: the route lists node %q, which is not in the cluster", k, name))
			}
		}
	})
	if len(route.Nodes) > 0 && members == 0 && !r.Once {
		return "route.nodes", "none of its nodes is in the cluster"
	}
	if stored == nil {
		return "", "" // Apply refuses a missing secret
	}
	value, err := r.Keys.Value(stored)
	if err != nil {
		return "route.tls", err.Error()
	}
	cert, err := certs.Parse(value, route.AllHosts()...)
	if err == nil && len(r.CertificateHosts(stored.Name)) == 0 { // a value that is being served stays acceptable
		err = pemfile.Check(value)
	}
	if err != nil {
		return "route.tls", fmt.Sprintf("secret %q is unusable: %s", stored.Name, err)
	}
	if err := certs.CheckDates(cert.Leaf); err != nil {
		for _, host := range route.AllHosts() {
			if r.HasValidCertificate(host, stored.Name) {
				return "route.tls", fmt.Sprintf("secret %q cannot replace the valid certificate of %s: %s", stored.Name, host, err)
			}
		}
		r.warn(warning.Start, fmt.Sprintf("%s: secret %q: %s", k, stored.Name, err)) // an urgent deployment must still be possible
	}
	return "", ""
}
