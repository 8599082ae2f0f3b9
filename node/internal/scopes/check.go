package scopes

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

// A Checker judges one step of a request with a limited token. It reads each part of the state once, and only if
// it needs it.
type Checker struct {
	grant *auth.Grant
	scope *auth.Scope
	view  View

	own     func() map[sup.Name]app // the apps that the token matches
	held    func() holdings         // by those of them that are not locked
	outside func() holdings         // by all other apps
}

// New returns a Checker.
func New(grant *auth.Grant, view View) *Checker {
	c := &Checker{grant: grant, scope: &grant.Scope, view: view}
	c.own = sync.OnceValue(func() map[sup.Name]app { return readApps(view, c.scope.HasApp) })
	c.held = sync.OnceValue(func() holdings { return merge(c.own(), app.isUnlocked) })
	c.outside = sync.OnceValue(func() holdings {
		all := merge(c.own(), app.isLocked)
		for _, other := range readApps(view, func(name sup.Name) bool { return !c.scope.HasApp(name) }) {
			maps.Copy(all, other.holds)
		}
		return all
	})
	return c
}

// CheckChange refuses a change of a supervisor or child unless the token operates its app, and that is not locked.
func (c *Checker) CheckChange(path sup.Name) *sup.Problem {
	if p := cmp.Or(c.grant.CheckApp(path), c.checkOperator()); p != nil {
		return p
	}
	name := fsm.TopLevel(path)
	if a := c.own()[name]; a.isLocked() {
		return c.grant.Refuse("can only read %s, because %s, which gives access to the host; "+
			"apply a manifest without such access with an unlimited token", name, a.lock)
	}
	return nil
}

// CheckData is like CheckChange for restoring or deleting a volume.
func (c *Checker) CheckData(path sup.Name) *sup.Problem {
	return cmp.Or(c.grant.CheckData(), c.CheckChange(path))
}

func (c *Checker) checkOperator() *sup.Problem {
	if !c.grant.Role.Includes(sup.RoleOperator) {
		return c.grant.Refuse("has the role %s, and this request requires the role %s", c.grant.Role, sup.RoleOperator)
	}
	return nil
}

// CheckRequest refuses a command, as its client has sent it, that the token may not submit.
func (c *Checker) CheckRequest(cmd fsm.Command) *sup.Problem { return c.checkCommand(cmd, written) }

// CheckProposal is like CheckRequest for a command whose specs are complete, as they will be stored.
func (c *Checker) CheckProposal(cmd fsm.Command) *sup.Problem { return c.checkCommand(cmd, stored) }

// A commandRule returns the reason to refuse a command, or nil.
type commandRule func(*Checker, fsm.Command, form) *sup.Problem

func (c *Checker) checkCommand(cmd fsm.Command, f form) *sup.Problem {
	cmd.Request = nil // a retry is checked like a new request, because its record can expire before it is applied
	rule := commandRule(refused)
	for field, payload := range reflect.ValueOf(cmd).Fields() {
		if payload.IsNil() {
			continue
		}
		if rule = commandRules[field.Name]; rule == nil {
			rule = refused
		}
		break // Apply also takes the first
	}
	return rule(c, cmd, f)
}

func refused(c *Checker, _ fsm.Command, _ form) *sup.Problem { return c.refuseCluster() }

func (c *Checker) refuseCluster() *sup.Problem {
	return c.grant.Refuse("is limited to apps, and this request concerns the whole cluster; use an unlimited token")
}

func changesApp(c *Checker, cmd fsm.Command, f form) *sup.Problem {
	name := cmd.Concerns().Supervisor
	if p := c.CheckChange(name); p != nil {
		return p
	}
	switch {
	case cmd.StartSupervisor != nil:
		return c.checkManifest(&cmd.StartSupervisor.Spec, f)
	case cmd.ApplyManifest != nil && cmd.ApplyManifest.Scale != nil:
		return cmp.Or(c.CheckChange(cmd.ApplyManifest.Scale.Set.Supervisor), c.checkManifest(&cmd.ApplyManifest.Spec, f))
	case cmd.ApplyManifest != nil:
		return c.checkManifest(&cmd.ApplyManifest.Spec, f)
	case cmd.StartChild != nil && cmd.StartChild.Spec != nil:
		return c.checkManifest(&sup.Spec{Name: name, Children: []sup.ChildSpec{*cmd.StartChild.Spec}}, f)
	case cmd.Rollback != nil:
		return c.checkRollback(cmd)
	}
	// The other commands start only what the app holds. A template that leaves the command to the request locks it.
	return nil
}

func (c *Checker) checkRollback(cmd fsm.Command) (p *sup.Problem) {
	var revision sup.Spec
	c.view(func(s *fsm.State) { revision, p = s.Manifest(cmd.Rollback.Name, cmd.Rollback.Revision) })
	if p != nil {
		return nil // Apply reports that the revision is gone, or returns the outcome of a retry
	}
	revision.Name = cmd.Rollback.Name
	return c.checkManifest(&revision, stored)
}

func changesVolume(c *Checker, cmd fsm.Command, _ form) (p *sup.Problem) {
	for _, v := range append([]fsm.Volume{cmd.BindVolume.Volume}, cmd.BindVolume.With...) {
		p = cmp.Or(p, c.CheckData(v.Key.Supervisor))
	}
	return p
}

// claimsDelivery checks the command that makes an operation run once. It names no child unless that is a message or
// a signal, and the operation has its own checks.
func claimsDelivery(c *Checker, cmd fsm.Command, _ form) *sup.Problem {
	if k := cmd.Deliver.Key; k != (sup.Key{}) {
		return c.CheckChange(k.Supervisor)
	}
	return c.checkOperator()
}

func changesSecret(c *Checker, cmd fsm.Command, _ form) *sup.Problem {
	var name string
	switch {
	case cmd.PutSecret != nil && cmd.PutSecret.Owner != "":
		return c.CheckChange(cmd.PutSecret.Owner)
	case cmd.PutSecret != nil:
		name = cmd.PutSecret.Name
	case cmd.RevertSecret != nil:
		name = cmd.RevertSecret.Name
	default:
		name = cmd.DeleteSecret.Name
	}
	onlyCompares := cmd.PutSecret != nil && cmd.PutSecret.DryRun
	switch p := c.checkOperator(); {
	case p != nil:
		return p
	case !c.mayRead(name) && c.scope.HasApp(c.ownerOf(name)): // that app is locked
		return c.CheckChange(c.ownerOf(name))
	case !c.mayRead(name):
		return c.grant.Refuse("may not change the secret %.140q; begin the name with that of an app and a dot, as in %s.NAME",
			name, c.exampleApp())
	case !onlyCompares && c.outside().namesSecret(name):
		return c.grant.Refuse("may not change the secret %q, because it is shared; use an unlimited token", name)
	}
	return nil
}

func (c *Checker) exampleApp() string { return strings.Replace(c.scope.Apps[0], "*", "1", 1) }

// checkManifest refuses the first claim of a manifest that the token may not make.
func (c *Checker) checkManifest(manifest *sup.Spec, f form) (p *sup.Problem) {
	pending := claim{kind: onSecret, name: fsm.PendingSecret(fsm.TopLevel(manifest.Name))} // only in a dry run
	allowed := holdings{pending: true}
	w := walker{rules: fieldRules, form: f, found: func(wanted claim, at site) {
		if p != nil || allowed[wanted] {
			return
		}
		if allowed[wanted] = c.allows(wanted); !allowed[wanted] {
			p = c.refuseClaim(wanted, at)
		}
	}}
	w.walk(fsm.NamedSpec{Supervisor: manifest.Name, Manifest: manifest})
	return p
}

// allows reports whether the token may make a claim. A grant does not cover a host, port or name that an outside app
// has, because a stopped app would lose it.
func (c *Checker) allows(wanted claim) bool {
	if wanted.kind == onReplicaPort {
		wanted.kind = onPort
		return c.held()[wanted] || !c.outside()[wanted]
	}
	if wanted.kind != onHost && c.held()[wanted] {
		return true
	}
	switch wanted.kind {
	case onCommand:
		return c.scope.Commands
	case onSecret:
		return c.mayRead(wanted.name)
	case onSecretUse:
		return c.mayRead(wanted.name) || slices.Contains(c.scope.Uses, wanted.use())
	case onRoute:
		host := claim{kind: onRoute, name: wanted.name}
		return (c.held()[host] || c.scope.HasHost(wanted.name)) && !c.outside()[host]
	case onName:
		return c.scope.HasName(wanted.name) && !c.outside()[wanted]
	case onPort:
		return c.scope.HasPort(wanted.port) && !c.outside()[wanted]
	}
	return false
}

func (c claim) use() auth.SecretUse {
	return auth.SecretUse{Secret: c.name, Field: c.field, Registry: c.registry}
}

// mayRead reports whether the token may give the value of a secret to a child.
func (c *Checker) mayRead(name string) bool {
	if c.scope.HasSecret(name) || c.held()[claim{kind: onSecret, name: name}] {
		return true
	}
	owner := c.ownerOf(name)
	return c.scope.HasApp(owner) && c.own()[owner].isUnlocked()
}

// ownerOf returns the app after which a secret is named, or "". The name of a generated secret may have only the
// beginning of a long name, so its record decides.
func (c *Checker) ownerOf(name string) (owner sup.Name) {
	prefix, _, hasDot := strings.Cut(name, ".")
	if !hasDot || sup.WrongSecretName(name) != "" {
		return ""
	}
	c.view(func(s *fsm.State) {
		if secret := s.Secret(name); secret != nil {
			owner = secret.Owner
		}
	})
	return cmp.Or(owner, sup.Name(prefix))
}

func (c *Checker) refuseClaim(wanted claim, at site) *sup.Problem {
	const firstApply = "apply the manifest once with an unlimited token"
	var what, flag string
	switch wanted.kind {
	case onHost:
		return c.grant.Refuse("gives no access to hosts, so %s cannot have %s; %s",
			at.child, at.what, cmp.Or(at.remedy, "remove it, or use an unlimited token"))
	case onCommand:
		return c.grant.Refuse("cannot run %s outside a container, because none of its apps has such a command; %s", at.child, firstApply)
	case onSecret, onSecretUse:
		return c.grant.Refuse("may not use the secret %q in %s of %s; use a secret whose name begins with %q, or %s",
			wanted.name, at.what, at.child, fsm.TopLevel(at.child)+".", firstApply)
	case onReplicaPort:
		return c.grant.Refuse("cannot give port %d to a replica of %s, because it is taken; lower the count", wanted.port, at.child)
	case onRoute:
		what, flag = "the route "+wanted.name+strings.TrimSuffix(wanted.path, "/"), "--host"
	case onName:
		what, flag = fmt.Sprintf("the name %q", wanted.name), "--name"
	case onPort:
		what, flag = fmt.Sprintf("port %d", wanted.port), "--port"
	}
	return c.grant.Refuse("may not use %s in %s of %s, which is taken or was not granted with %s; choose another, or %s",
		what, at.what, at.child, flag, firstApply)
}

// WithPrivateNetworks returns a command in which each container without a network has a private one. The leader does
// not complete a retry, whose containers would otherwise get the host's network if its record expired.
func WithPrivateNetworks(cmd fsm.Command) fsm.Command {
	private := func(spec sup.Spec) sup.Spec {
		return spec.WithNetworks(func(sup.Key, *sup.ChildSpec) sup.Network { return sup.NetworkPrivate })
	}
	switch {
	case cmd.StartSupervisor != nil:
		cmd.StartSupervisor = new(*cmd.StartSupervisor)
		cmd.StartSupervisor.Spec = private(cmd.StartSupervisor.Spec)
	case cmd.ApplyManifest != nil:
		cmd.ApplyManifest = new(*cmd.ApplyManifest)
		cmd.ApplyManifest.Spec = private(cmd.ApplyManifest.Spec)
	case cmd.StartChild != nil && cmd.StartChild.Spec != nil:
		cmd.StartChild = new(*cmd.StartChild)
		cmd.StartChild.Spec = &private(sup.Spec{Children: []sup.ChildSpec{*cmd.StartChild.Spec}}).Children[0]
	}
	return cmd
}
