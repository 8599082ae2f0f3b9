package leader

import (
	"maps"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
)

// secretsOf returns the current values of the secrets that a child names. It fails if this server
// lacks a key. The spawn then waits for the key, a new value or another leader, because a failed
// start would count towards the restart intensity and could stop the child's siblings.
func (m *Machine) secretsOf(c *fsm.Child) (secrets []lease.Secret, ok bool) {
	for _, name := range c.Spec.SecretNames() {
		stored := m.st.Secret(name)
		if stored == nil { // Apply prevents this
			return nil, false
		}
		s := lease.Secret{Name: name, Value: stored.Current.Value}
		if stored.Current.KeyID != "" {
			if m.cfg.Decrypt == nil {
				return nil, false
			}
			if s.Value, ok = m.cfg.Decrypt(stored); !ok {
				return nil, false
			}
		}
		for _, variable := range slices.Sorted(maps.Keys(c.Spec.Secrets)) {
			if c.Spec.Secrets[variable] == name {
				s.Variables = append(s.Variables, variable)
			}
		}
		secrets = append(secrets, s)
	}
	return secrets, true
}
