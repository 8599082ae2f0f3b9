package lease

import (
	"strings"

	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

// Secret is the current value of a secret that a child names.
type Secret struct {
	Name string `cbor:"1,keyasint"`
	// Variables are the keys of the spec's secrets that refer to it. A file may be its only user.
	Variables []string        `cbor:"2,keyasint,omitempty"`
	Value     sup.SecretValue `cbor:"3,keyasint"`
}

// Mask returns the mask that hides the child's secrets.
func (s Spawn) Mask() (m secret.Mask) {
	for _, x := range s.Secrets {
		envfile.MaskSecret(&m, x.Value)
		if len(x.Variables) > 0 { // env may have it in a URL
			m.Add([]byte(secret.Escape(strings.TrimSuffix(string(x.Value), "\n"))))
		}
	}
	return m
}

// SecretVariables returns the values of the spec's secrets by their keys, or nil if it has none.
func (s Spawn) SecretVariables() (values map[string][]byte) {
	for _, x := range s.Secrets {
		for _, variable := range x.Variables {
			if values == nil {
				values = map[string][]byte{}
			}
			values[variable] = x.Value
		}
	}
	return values
}
