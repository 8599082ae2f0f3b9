package fsm

import (
	"fmt"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// putSecret stores a new value, and keeps the previous one for revertSecret. A secret with an Owner was
// generated for a Compose project, and is written only once.
func (tx *txn) putSecret(c *PutSecret) Result {
	next, old := &Secret{Name: c.Name, Puts: 1, UpdatedAt: tx.wall, Owner: c.Owner}, tx.secrets.Get(c.Name)
	switch {
	case old != nil && c.Owner != "":
		return refused(conflict(sup.Key{}, "another request has just created secret %q; try again", c.Name))
	case old != nil && old.Owner != "":
		return refused(conflict(sup.Key{},
			"secret %q was generated for %s and cannot be changed; edit its Compose project and apply that",
			c.Name, old.Owner))
	case old != nil:
		next.Puts = old.Puts + 1
		// A value without a KeyID is not encrypted. It is not kept if an encrypted value replaces it.
		if old.Current.KeyID != "" || c.KeyID == "" {
			next.Previous = new(old.Current)
		}
	case tx.secrets.Len() >= maxSecrets:
		return refused(tx.quota("", "", "secrets", maxSecrets))
	}
	next.Current = SecretVersion{Number: next.Puts, Value: c.Value, KeyID: c.KeyID}
	if tx.secretBytes+next.size()-old.size() > maxSecretBytes {
		return refused(tx.quota("", "", "bytes of secrets", maxSecretBytes))
	}
	tx.storeSecret(next)
	return done("", "")
}

func (tx *txn) revertSecret(c *RevertSecret) Result {
	old := tx.secrets.Get(c.Name)
	switch {
	case old == nil:
		return refused(SecretNotFound(c.Name))
	case old.Previous == nil:
		return refused(conflict(sup.Key{}, "secret %q has no previous value; only the last put can be reverted", c.Name))
	}
	tx.storeSecret(&Secret{Name: c.Name, Current: *old.Previous, Puts: old.Puts, UpdatedAt: tx.wall})
	return done("", "")
}

// rekeySecret replaces a secret by the copy that the leader has encrypted with another key.
func (tx *txn) rekeySecret(c *RekeySecret) Result {
	switch old, next := tx.secrets.Get(c.Name), c.Next; {
	case old == nil:
		return refused(SecretNotFound(c.Name))
	case next == nil || next.Name != c.Name || !next.hasVersionsOf(old):
		return refused(conflict(sup.Key{}, "secret %q was changed while it was being encrypted; try again", c.Name))
	case tx.secretBytes+next.size()-old.size() > maxSecretBytes:
		return refused(tx.quota("", "", "bytes of secrets", maxSecretBytes))
	}
	tx.storeSecret(c.Next)
	return done("", "")
}

// hasVersionsOf reports whether two records of a secret result from the same writes. The time tells a
// secret from a deleted one that had the same name and versions.
func (s *Secret) hasVersionsOf(other *Secret) bool {
	return s.Puts == other.Puts && s.Current.Number == other.Current.Number && s.UpdatedAt == other.UpdatedAt
}

func (tx *txn) deleteSecret(c *DeleteSecret) Result {
	old := tx.secrets.Get(c.Name)
	if old == nil {
		return refused(&sup.Problem{Code: sup.CodeSecretNotFound, Name: c.Name, Detail: fmt.Sprintf("secret %q does not exist", c.Name)})
	}
	for user := range tx.secretUsers(mentionsOf(c.Name)) {
		if user.secret == c.Name {
			return refused(conflict(sup.Key{Supervisor: user.Supervisor},
				"secret %q is used by %s; remove it from the manifest or stop the supervisor first", c.Name, user.Key))
		}
	}
	tx.secretBytes -= old.size()
	ordered.Delete(&tx.secrets, c.Name)
	return done("", "")
}

func (tx *txn) storeSecret(next *Secret) {
	old := tx.secrets.Get(next.Name)
	tx.secretBytes += next.size() - old.size()
	if old == nil {
		ordered.Add(&tx.secrets, next)
	} else {
		ordered.Set(&tx.secrets, next)
	}
}
