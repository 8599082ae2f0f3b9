package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Cluster version 6 changed what some stored specs mean: a child with a named volume gets the defaults of
// a database, and ${NAME} in env expands to a secret. This file protects the apps of a cluster that is
// upgraded from an earlier version directly to a later one.

// startableWorkers yields the workers that may start without a further apply, some more than once.
func (s *State) startableWorkers(yield func(sup.Key, *sup.ChildSpec) bool) {
	const scope = everySpec &^ (endedSpecs | olderRevisions | previousRevision)
	var holders []iter.Seq[heldSpec]
	for sv := range s.supervisors.All() {
		holders = append(holders, sv.specs(scope))
	}
	for t := range s.trees.All() {
		holders = append(holders, t.specs(scope))
	}
	for _, specs := range holders {
		for held := range specs {
			for k, spec := range held.workers(sup.DeclaredWorkers) {
				if !yield(k, spec) {
					return
				}
			}
		}
	}
}

func hasRouteAndVolume(spec *sup.ChildSpec) bool { return spec.Route != nil && spec.HasNamedVolume() }

// HasLegacyDefaults reports whether a child of supervisor n keeps two defaults of version 5: an apply
// resolves its image tag again, and its ready condition has 30 seconds in an update.
func (s *State) HasLegacyDefaults(n sup.Name, spec *sup.ChildSpec) bool {
	if !hasRouteAndVolume(spec) {
		return false
	}
	t := s.trees.Get(TopLevel(n))
	return t != nil && slices.Contains(t.LegacyDefaults, sup.Key{Supervisor: n, Child: spec.ManifestID()})
}

// LegacyDefaults lists the children for which HasLegacyDefaults is true, sorted by name.
func (s *State) LegacyDefaults() (all []sup.Key) {
	for t := range s.trees.All() {
		all = append(all, t.LegacyDefaults...)
	}
	slices.SortFunc(all, func(a, b sup.Key) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// checkLiteralSecrets refuses an upgrade that would change the environment of a child at its next start.
func (s *State) checkLiteralSecrets(to *Upgrade) *sup.Problem {
	if to.ExpandSecrets || s.has(feature.ExpandedSecrets) || !feature.LegacyDefaults.In(to.Version) {
		return nil
	}
	var variables []string
	for k, spec := range s.startableWorkers {
		for _, name := range variablesWithSecrets(spec) {
			variables = append(variables, fmt.Sprintf("%s of %s", name, k))
		}
	}
	if len(variables) == 0 {
		return nil
	}
	slices.Sort(variables)
	variables = slices.Compact(variables)
	const maxNamed = 20
	if more := len(variables) - maxNamed; more > 0 {
		variables = append(variables[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf("the upgrade would change env: %s. "+
		"So far, ${NAME} is passed literally; after the upgrade it is replaced by the child's secret, which is percent-encoded in a URL. "+
		"Pass --expand-secrets to accept that. To keep the literal text, then apply $${NAME} in its place", strings.Join(variables, ", "))}
}

// variablesWithSecrets returns the variables in a command's env that refer to one of its secrets.
func variablesWithSecrets(spec *sup.ChildSpec) (names []string) {
	if len(spec.Secrets) == 0 || spec.Behavior != sup.ExecBehavior {
		return nil
	}
	command, _ := sup.ParseExecArgs(spec.SpawnArgs())
	secrets := slices.Sorted(maps.Keys(spec.Secrets))
	for _, name := range slices.Sorted(maps.Keys(command.Env)) {
		if slices.ContainsFunc(secrets, func(secret string) bool { return strings.Contains(command.Env[name], "${"+secret+"}") }) {
			names = append(names, name)
		}
	}
	return names
}
