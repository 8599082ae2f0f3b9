package supervisor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Limits on secrets.
const (
	MaxSecret         = 64 << 10 // bytes of a value
	MaxSecretName     = 128      // bytes of a secret's name, and of the variable that receives it
	MaxSecretsOfChild = 64       // entries of ChildSpec.Secrets
)

// SecretValue is the value of a secret. It is redacted when formatted or encoded as JSON, so that
// no diagnostic can print it.
type SecretValue []byte

// Format implements fmt.Formatter.
func (SecretValue) Format(f fmt.State, _ rune) { fmt.Fprint(f, "[redacted]") }

// MarshalJSON implements json.Marshaler.
func (SecretValue) MarshalJSON() ([]byte, error) { return []byte(`"[redacted]"`), nil }

// SecretInfo describes a secret without its value (docs/guides/secrets.md).
type SecretInfo struct {
	Name        string    `json:"name"`
	Version     uint64    `json:"version" doc:"Number of the put that stored the current value."`
	Previous    uint64    `json:"previous_version,omitempty" doc:"Version that a revert would restore, if any."`
	UpdatedAt   time.Time `json:"updated_at" doc:"Time of the last put or revert."`
	Key         string    `json:"key,omitempty" doc:"ID of the key that encrypts the value. Omitted if the value is not encrypted."`
	KeyMissing  bool      `json:"key_missing,omitempty" doc:"The responding server lacks the key. Children that use the secret cannot start while that server leads."`
	Users       []string  `json:"users,omitempty" doc:"Up to 100 children, replica sets and templates (SUP/*) that name the secret."`
	Supervisors []Name    `json:"supervisors,omitempty" doc:"Top-level supervisors of all users. Omitted in lists."`
}

// SecretNotFoundError means that no secret has the name.
type SecretNotFoundError struct{ Name string }

func (e *SecretNotFoundError) Error() string { return fmt.Sprintf("secret %q does not exist", e.Name) }

// WrongSecretName explains why name is not valid for a secret, or returns "".
func WrongSecretName(name string) string {
	if len(name) <= MaxSecretName && ChildID(name).Valid() {
		return ""
	}
	// The name is not quoted, because it may be a value that was written in its place.
	return fmt.Sprintf("invalid secret name; use 1 to %d letters, digits, _, - and non-leading dots, and store the value with `supnode secrets put NAME`", MaxSecretName)
}

// SecretNames returns the sorted names of the secrets that the child, or any spec nested in it,
// refers to.
func (c ChildSpec) SecretNames() []string {
	var list secretList
	list.addChild(&c)
	return list.sorted()
}

// SecretNames returns the sorted names of the secrets that the manifest refers to, including those
// of templates and of replica sets without replicas.
func (s Spec) SecretNames() []string {
	var list secretList
	list.addSpec(&s)
	return list.sorted()
}

type secretList struct {
	names  []string
	parsed json.RawMessage // the last command, which replicas repeat
}

func (l *secretList) sorted() []string {
	slices.Sort(l.names)
	return slices.Compact(l.names)
}

func (l *secretList) addSpec(s *Spec) {
	for i := range s.Children {
		l.addChild(&s.Children[i])
	}
	if s.ChildTemplate != nil {
		l.addChild(s.ChildTemplate)
	}
	for i := range s.EmptySets {
		l.addChild(&s.EmptySets[i].Spec)
		var subtree Spec
		if raw := s.EmptySets[i].Subtree; len(raw) > 0 && json.Unmarshal(raw, &subtree) == nil {
			l.addSpec(&subtree)
		}
	}
}

func (l *secretList) addChild(c *ChildSpec) {
	for _, name := range c.Secrets { // any order: the names are sorted later
		l.names = append(l.names, name)
	}
	switch {
	case c.Supervisor != nil:
		l.addSpec(c.Supervisor)
	case c.FlatCommand != nil:
		l.addChild(new(c.nested()))
	case c.Behavior == ExecBehavior && len(c.Args) > 0 && !bytes.Equal(c.Args[0], l.parsed):
		l.names, l.parsed = append(l.names, commandSecrets(c.Args[0])...), c.Args[0]
	}
}

// secrets validates the secrets of a worker.
func (v *validator) secrets(at string, c ChildSpec) {
	if len(c.Secrets) == 0 {
		return
	}
	if len(c.Secrets) > MaxSecretsOfChild {
		v.add(at+"secrets", "too many secrets: %d (the limit is %d)", len(c.Secrets), MaxSecretsOfChild)
		return
	}
	env, _ := c.commandObject()["env"].(map[string]any)
	for _, variable := range sortedKeys(c.Secrets) {
		at, wrongName := at+"secrets."+variable, WrongSecretName(c.Secrets[variable])
		switch {
		case !validLabel(variable, MaxSecretName) || strings.Contains(variable, "="):
			v.add(strings.TrimSuffix(at, "."+variable), "%.140q is not a valid variable name", variable)
		case strings.HasPrefix(variable, "SUPNODE_") || variable == "PORT" && c.Port != 0:
			v.add(at, "%s is reserved: it is set by the node", variable)
		case env[variable] != nil:
			v.add(at, "%s is also set in env; remove one of them", variable)
		case wrongName != "":
			v.add(at, "%s", wrongName)
		}
	}
}
