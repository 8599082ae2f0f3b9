package deploycmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/cli/internal/compose/buildflags"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// certainRefusals returns what every cluster would refuse in a valid manifest. Like likelyRefusals, they are only
// advice, because pipelines rely on validate to accept what it has accepted.
func (f *applied) certainRefusals() (refusals []string) {
	for _, why := range append(f.unfitUploads(), conflictingPins(new(f.spec()))...) {
		refusals = append(refusals, "apply will refuse this: "+why)
	}
	return refusals
}

// unfitUploads returns the refusals that a cluster can find only once it has the bundles.
func (f *applied) unfitUploads() []string {
	if len(f.sources) == 0 {
		return nil
	}
	refusals := f.oversizedFiles(new(f.spec()))
	if missing := f.missingProgram(); missing != "" {
		refusals = append(refusals, missing)
	}
	return refusals
}

// oversizedFiles names the commands whose files exceed their common limit.
func (f *applied) oversizedFiles(spec *supervisor.Spec) (refusals []string) {
	for k, c := range spec.Workers(spec.Name, supervisor.ListedWorkers) {
		if len(c.Bundles()) == 0 {
			continue
		}
		command, _ := supervisor.ParseExecArgs(c.SpawnArgs()) // it is valid
		var total bundle.Summary
		for _, file := range command.Files {
			if i := slices.IndexFunc(f.sources, func(s *bundle.Source) bool { return s.Digest == file.From }); i >= 0 {
				total.Size += f.sources[i].Size
				total.Entries += f.sources[i].Entries
			}
		}
		if total.Size > supervisor.MaxFileBytes || total.Entries > bundle.MaxFileEntries {
			refusals = append(refusals, fmt.Sprintf("child %s cannot start: %s", k, bundle.ErrFilesTooLarge))
		}
	}
	return refusals
}

// conflictingPins names children that share volumes, but are pinned to different nodes.
func conflictingPins(spec *supervisor.Spec) []string {
	users := fsm.VolumeUsersOf(spec)
	for _, u := range users {
		if u.Pin == "" {
			continue
		}
		for _, other := range fsm.VolumeGroup(u, users) {
			if other.Pin != "" && other.Pin != u.Pin {
				return []string{
					fmt.Sprintf("no node suits %s and %s, which share volumes but are pinned to %s and %s",
						u.Key, other.Key, u.Pin, other.Pin),
				}
			}
		}
	}
	return nil
}

// likelyRefusals returns what a new cluster would refuse after the earlier files, but another might accept.
func (f *applied) likelyRefusals(earlier []applied) (refusals []string) {
	if p := f.project; p != nil {
		for _, v := range p.Volumes {
			refusals = append(refusals,
				fmt.Sprintf("apply will refuse this unless the cluster has the volume: line %d: %s",
					v.Missing.Line, v.Missing.Message))
		}
		for _, b := range p.Builds {
			program, err := buildflags.Builder()
			if err := cmp.Or(b.Check(), err, buildflags.CheckContexts(program, b.Args)); err != nil {
				refusals = append(refusals,
					fmt.Sprintf("apply will refuse this unless the cluster has an image of %s: %s", b.Services[0], err))
			}
		}
	}
	refusals = append(refusals, f.secondCopies()...)
	own := f.listeners()
	for _, other := range earlier {
		for _, listener := range other.listeners() {
			if slices.Contains(own, listener) {
				refusals = append(refusals,
					fmt.Sprintf("apply will refuse this on the same cluster as %s, which also has %s",
						other.Supervisor, listener))
			}
		}
	}
	return refusals
}

// secondCopies names containers that write to one volume with the same settings. The cluster, which knows what
// their images run, finds more of them.
func (f *applied) secondCopies() (refusals []string) {
	spec, first := f.spec(), map[string]supervisor.Key{}
	for k, c := range spec.Workers(spec.Name, supervisor.ListedWorkers) {
		a, _ := supervisor.ParseExecArgs(c.SpawnArgs())
		if a.Image == "" || c.Restart == supervisor.Temporary || c.Count != nil && *c.Count == 0 {
			continue
		}
		if f.project != nil { // the cluster gives equal values one name
			a.EnvSecret = string(f.project.Secrets[a.EnvSecret])
		}
		for _, m := range c.Mounts() {
			if m.Volume == "" || m.ReadOnly {
				continue
			}
			use := fmt.Sprintf("%q", []any{m.Volume, a.Image, a.Command, a.Args, a.Dir, a.Bundle, a.Env, a.EnvSecret, c.Secrets})
			if other, taken := first[use]; taken && other != k {
				refusals = append(refusals,
					fmt.Sprintf("apply will refuse this unless it is deployed already: %s and %s would run the same program "+
						"on volume %s; give each its own volume, or pass --allow-data-loss", other, k, m.Volume))
			}
			first[use] = k
		}
	}
	return refusals
}

// listeners describes the ports and routes of a manifest, which no other in its cluster can have.
func (f *applied) listeners() (all []string) {
	spec := f.spec()
	for _, c := range spec.Workers(spec.Name, supervisor.DeclaredWorkers) {
		for _, p := range c.Publish {
			all = append(all, fmt.Sprint("the published port ", p.Listen.Port()))
		}
		if c.Route != nil {
			for _, host := range c.Route.AllHosts() {
				all = append(all, "the route "+host+c.Route.Path)
			}
		}
	}
	return all
}
