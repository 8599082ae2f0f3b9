package fsm

import sup "github.com/supnode/supnode/supervisor"

// Limits on the secrets of a cluster.
const (
	maxSecrets     = 10_000
	maxSecretBytes = 64 << 20 // current and previous values
)

// PutSecret stores a new value of a secret. A client sends the plain value, which the leader
// encrypts before it proposes the command, if the servers have a key.
type PutSecret struct {
	Name  string          `cbor:"1,keyasint"`
	Value sup.SecretValue `cbor:"2,keyasint"`
	KeyID string          `cbor:"3,keyasint,omitempty"` // set by the leader
	// Owner makes the secret a generated one. The leader then chooses Name, and proposes the command
	// only if no secret of this top-level supervisor has the value and DryRun is not set. With a Name,
	// DryRun only asks whether that secret has another value.
	Owner  sup.Name `json:"generated secrets" cbor:"600,keyasint,omitempty" since:"5"`
	DryRun bool     `cbor:"601,keyasint,omitempty" since:"5"`
	// Compare makes a dry run name the variables of Value that differ from this secret of Owner.
	Compare string `cbor:"730,keyasint,omitempty" since:"6"`
}

// RevertSecret undoes the last PutSecret.
type RevertSecret struct {
	Name string `cbor:"1,keyasint"`
}

// RekeySecret stores the values of a secret under another key.
type RekeySecret struct {
	Name string `cbor:"1,keyasint"`
	// Next is set by the leader. It must differ from the stored record only in its ciphertexts.
	Next *Secret `cbor:"2,keyasint,omitempty"`
}

// DeleteSecret deletes a secret that no supervisor names.
type DeleteSecret struct {
	Name string `cbor:"1,keyasint"`
}

// Secret is the record of a secret. It is immutable.
type Secret struct {
	Name      string         `cbor:"1,keyasint"`
	Current   SecretVersion  `cbor:"2,keyasint"`
	Previous  *SecretVersion `cbor:"3,keyasint,omitempty"`
	Puts      uint64         `cbor:"4,keyasint"` // the highest version so far
	UpdatedAt int64          `cbor:"5,keyasint"` // wall time, Unix ns
	// Owner is the supervisor for which the secret was generated, if any. Its value then never changes.
	Owner sup.Name `cbor:"600,keyasint,omitempty" since:"5"`
}

// SecretVersion is one value of a secret.
type SecretVersion struct {
	Number uint64          `cbor:"1,keyasint"`
	Value  sup.SecretValue `cbor:"2,keyasint"` // ciphertext if KeyID is set
	KeyID  string          `cbor:"3,keyasint,omitempty"`
}

// size returns the bytes that count towards maxSecretBytes. s may be nil.
func (s *Secret) size() int {
	switch {
	case s == nil:
		return 0
	case s.Previous == nil:
		return len(s.Current.Value)
	}
	return len(s.Current.Value) + len(s.Previous.Value)
}
