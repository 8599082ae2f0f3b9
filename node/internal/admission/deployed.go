package admission

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// isWritten reports whether the request brings specs of its own. The others, such as a restart, a scale, a
// resume or a rollback, use what is stored, so neither a new default nor its refusal applies to them.
func (r *candidate) isWritten() bool {
	switch c := r.Command; {
	case r.returning || r.Stored:
		return false
	case c.ApplyManifest != nil:
		return c.ApplyManifest.Scaled == nil
	case c.StartChild != nil:
		return c.StartChild.Spec != nil || r.hasBareTemplate
	case c.Activate != nil:
		return r.hasBareTemplate
	default:
		return c.StartSupervisor != nil
	}
}

// setSpec replaces the manifest of the request.
func (r *candidate) setSpec(spec sup.Spec) {
	r.Spec = &spec
	switch c := &r.Command; { // the other commands take their specs from the state
	case c.StartSupervisor != nil:
		c.StartSupervisor = new(*c.StartSupervisor)
		c.StartSupervisor.Spec = spec
	case c.ApplyManifest != nil:
		c.ApplyManifest = new(*c.ApplyManifest)
		c.ApplyManifest.Spec = spec
	case c.StartChild != nil && r.Made:
		args := r.appendedArgs()
		c.StartChild = new(*c.StartChild)
		c.StartChild.Args = args
	case c.StartChild != nil:
		c.StartChild = new(*c.StartChild)
		c.StartChild.Spec = &spec.Children[0]
	case c.Activate != nil && r.Made:
		args := r.appendedArgs()
		c.Activate = new(*c.Activate)
		c.Activate.Args = args
	}
}

// templateArgs returns how many arguments of a child that is made from a template come from that template.
func (r *candidate) templateArgs() int {
	all := len(r.Spec.Children[0].Args)
	if c := r.Command.StartChild; c != nil {
		return all - len(c.Args)
	}
	return all - len(r.Command.Activate.Args)
}

// appendedArgs returns the other arguments of such a child.
func (r *candidate) appendedArgs() (args [][]byte) {
	for _, arg := range r.Spec.Children[0].Args[r.templateArgs():] {
		args = append(args, arg)
	}
	return args
}

// A declaration is a worker in a manifest. The replicas of a set share a key.
type declaration struct {
	key         sup.Key
	spec        *sup.ChildSpec
	selector    sup.Selector // its own, or the one that it inherits
	replicated  bool         // several copies of it can run
	hasSelector bool         // the manifest gives it a selector other than the default of its kind of app
	isEmptySet  bool
}

// command returns the command of a worker as it is started.
func (d declaration) command() sup.ExecArgs {
	command, _ := sup.ParseExecArgs(d.spec.SpawnArgs())
	return command
}

func compareKeys(a, b declaration) int { return cmp.Compare(a.key.String(), b.key.String()) }

// distinctCommands returns the commands of a manifest, with one for each replica set.
func distinctCommands(manifest *sup.Spec) []declaration {
	seen := map[sup.Key]bool{}
	return slices.DeleteFunc(declarations(manifest), func(d declaration) bool {
		isRepeated := seen[d.key]
		seen[d.key] = true
		return isRepeated || d.spec.Behavior != sup.ExecBehavior
	})
}

// declarations returns the workers of a prepared manifest, including templates and sets without replicas.
func declarations(manifest *sup.Spec) []declaration {
	return appendDeclarations(nil, manifest.Name, manifest, declaration{selector: *sup.LocalFirst})
}

func appendDeclarations(all []declaration, n sup.Name, s *sup.Spec, above declaration) []declaration {
	usual := sup.SelectLocalFirst
	if s.Compose {
		usual = sup.SelectSpread
	}
	above.hasSelector = above.hasSelector || s.Selector != nil && s.Selector.Kind != usual
	add := func(c *sup.ChildSpec, replicated bool) {
		d := declaration{
			key: sup.Key{Supervisor: n, Child: c.ManifestID()}, spec: c,
			selector: *cmp.Or(c.OwnSelector(), s.Selector, &above.selector), replicated: replicated || above.replicated,
			hasSelector: above.hasSelector || c.Selector != nil, isEmptySet: above.isEmptySet,
		}
		if c.Supervisor != nil {
			all = appendDeclarations(all, n.Sub(c.ID), c.Supervisor, d)
		} else {
			all = append(all, d)
		}
	}
	copies := map[sup.ChildID]int{}
	for i := range s.Children {
		copies[s.Children[i].ManifestID()]++
	}
	for i := range s.Children {
		c := &s.Children[i]
		add(c, c.PerNode || copies[c.ManifestID()] > 1)
	}
	if s.ChildTemplate != nil {
		add(s.ChildTemplate, true)
	}
	above.isEmptySet = true
	for i := range s.EmptySets {
		add(&s.EmptySets[i].Spec, true)
	}
	return all
}

// deployed returns the workers that the request's tree has now, or had when it was stopped.
func (r *candidate) deployed() map[sup.Key]declaration {
	if r.current == nil {
		r.current = map[sup.Key]declaration{}
		r.View(func(s *fsm.State) {
			manifest, _ := s.Manifest(fsm.TopLevel(r.Spec.Name), 0) // empty if there is none
			for _, d := range declarations(&manifest) {
				if _, seen := r.current[d.key]; !seen {
					r.current[d.key] = d
				}
			}
		})
	}
	return r.current
}

// isUnchanged reports whether a worker is deployed, and the request would not restart it. The images must be pinned.
func (r *candidate) isUnchanged(d declaration) bool {
	was, isDeployed := r.deployed()[d.key]
	return isDeployed && len(was.spec.RestartFields(*d.spec)) == 0
}

// inherits reports whether a one-off command has a setting in common with a deployed command, as after run --from.
// That command may be older than a rule, which must not stop its migrations and consoles.
func (r *candidate) inherits(d declaration, hasSetting func(deployed declaration) bool) (found bool) {
	if r.Command.ApplyManifest != nil || d.spec.Resolved().Restart == sup.Permanent {
		return false
	}
	r.View(func(s *fsm.State) {
		for v := range s.Supervisors() {
			if !found && v.Name == fsm.TopLevel(v.Name) {
				manifest, _ := s.Manifest(v.Name, 0) // empty if there is none
				found = slices.ContainsFunc(distinctCommands(&manifest), hasSetting)
			}
		}
	})
	return found
}

// refuse returns the refusal of a request because of one worker.
func refuse(k sup.Key, detail string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeConflict, Supervisor: k.Supervisor, Child: k.Child, Detail: detail}
}

// String names the worker in a message.
func (d declaration) String() string {
	if d.key.Child == "" {
		return "the child_template of " + string(d.key.Supervisor)
	}
	return d.key.String()
}
