package fsm

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Secret returns the record of a secret, or nil.
func (s *State) Secret(name string) *Secret { return s.secrets.Get(name) }

// Secrets yields the secrets in creation order.
func (s *State) Secrets() iter.Seq[*Secret] { return s.secrets.All() }

// SecretKeys returns the sorted IDs of the keys that encrypt current values.
func (s *State) SecretKeys() (ids []string) {
	for secret := range s.secrets.All() {
		if id := secret.Current.KeyID; id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// RequestHash returns the hash that is stored under an idempotency key, or nil.
func (s *State) RequestHash(key string) []byte {
	if r := s.requests.get(key); r != nil {
		return r.Hash
	}
	return nil
}

// SecretNotFound returns the problem for a secret that does not exist.
func SecretNotFound(name string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeSecretNotFound, Name: name,
		Detail: fmt.Sprintf("secret %q does not exist; create it with `supnode secrets put %s`", name, name)}
}

// checkSecrets refuses a manifest or child that names a missing secret, except for those in assumed, which
// a dry run has not generated yet.
func (s *State) checkSecrets(names []string, assumed ...string) *sup.Problem {
	if !s.has(feature.Secrets) {
		return nil
	}
	for _, name := range names {
		if s.secrets.Get(name) == nil && !slices.Contains(assumed, name) {
			return SecretNotFound(name)
		}
	}
	return nil
}

// secretUser is a child, replica set or template that names a secret.
type secretUser struct {
	sup.Key
	secret  string
	byRoute bool // the nodes use it, not the child
}

// templateUser stands for a template and its children in a secretUser.
const templateUser sup.ChildID = "*"

// secretUsers yields every mention of a secret by a spec that a live supervisor may yet start.
// Users can repeat. It may omit the secrets that are not wanted.
func (s *State) secretUsers(wanted mentions) iter.Seq[secretUser] {
	return func(yield func(secretUser) bool) {
		for sv := range s.supervisors.All() {
			if sv.record.Status == sup.StatusStopped {
				continue
			}
			// The error of a deletion names the first user, so this order is part of Apply.
			for _, fields := range []specScope{ownManifest, childSpecs | nextManifest | unaddedSpecs | queuedManifests | queuedChildren} {
				for held := range sv.specs(s.mentioning(sv, wanted, fields)) {
					if !held.secretUsers(sv.record.hasTemplate(), yield) {
						return
					}
				}
			}
		}
	}
}

func (h heldSpec) secretUsers(fromTemplate bool, yield func(secretUser) bool) bool {
	for k, c := range h.workers(sup.AllWorkers) {
		if k.Child == "" || fromTemplate && c == h.spec {
			k.Child = templateUser
		}
		names := c.SecretNames()
		for i, name := range append(names, routeSecrets(c.Route)...) {
			if !yield(secretUser{k, name, i >= len(names)}) {
				return false
			}
		}
	}
	return true
}

// generatedName names a secret after a log index, because a hash would let viewers guess the value.
func generatedName(owner sup.Name, index uint64) string {
	return fmt.Sprintf("%.100s.%d", owner, index)
}

// PendingSecret stands for a secret that has yet to be generated. Only a preview accepts it.
func PendingSecret(owner sup.Name) string { return generatedName(owner, 0) }

// LooksGenerated reports whether a name has the form of those that are generated for a supervisor.
func LooksGenerated(owner sup.Name, name string) bool {
	// PendingSecret is the generated name with the number 0.
	return strings.TrimRight(name, "0123456789")+"0" == PendingSecret(owner)
}

// NextSecret returns an unused name for a generated secret.
func (s *State) NextSecret(owner sup.Name) string {
	index := s.index + 1
	for s.secrets.Get(generatedName(owner, index)) != nil {
		index++
	}
	return generatedName(owner, index)
}
