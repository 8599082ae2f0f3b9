package supervisor

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Limits on secrets.
const (
	MaxSecret         = 64 << 10 // bytes of a value
	maxSecretName     = 128      // bytes of a secret's name, and of the variable that receives it
	maxSecretsOfChild = 64       // entries of ChildSpec.Secrets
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
	Name        string    `json:"name" output:"none"`
	Version     uint64    `json:"version" doc:"Number of the put that stored the current value."`
	Previous    uint64    `json:"previous_version,omitempty" doc:"Version that a revert would restore, if any."`
	UpdatedAt   time.Time `json:"updated_at" doc:"Time of the last put or revert."`
	Key         string    `json:"key,omitempty" output:"none" doc:"ID of the key that encrypts the value. Omitted if the value is not encrypted."`
	PreviousKey string    `json:"previous_key,omitempty" output:"none" doc:"ID of the key that encrypts the previous version, if any." since:"5"`
	KeyMissing  bool      `json:"key_missing,omitempty" doc:"The responding server lacks the key. Children that use the secret cannot start while that server leads."`
	Users       []string  `json:"users,omitempty" output:"none" doc:"Up to 100 children, replica sets and templates (SUP/*) that name the secret."`
	Supervisors []Name    `json:"supervisors,omitempty" doc:"Top-level supervisors of all users. Omitted in lists."`

	ChangedVariables []string `json:"changed_variables,omitempty" output:"none" doc:"In a dry run with compare: the variables that differ, marked + if added and - if removed." since:"6"`

	RoutesOnly  bool       `json:"routes_only,omitempty" doc:"Only routes use the secret, so a new value takes effect without a restart." since:"13"`
	Unconfirmed []NodeName `json:"unconfirmed,omitempty" doc:"After a put or revert of a route's password, the nodes that may still accept the previous value." since:"13"`
}

// SecretNotFoundError means that no secret has the name.
type SecretNotFoundError struct{ Name string }

func (e *SecretNotFoundError) Error() string { return fmt.Sprintf("secret %q does not exist", e.Name) }

// WrongSecretName explains why name is not valid for a secret, or returns "".
func WrongSecretName(name string) string {
	if len(name) <= maxSecretName && ChildID(name).Valid() {
		return ""
	}
	// The name is not quoted, because it may be a value that was written in its place.
	return fmt.Sprintf(
		"invalid secret name; use 1 to %d letters, digits, _, - and non-leading dots, and store the value with `supnode secrets put NAME`",
		maxSecretName)
}

// SecretNames returns the sorted names of the secrets that the child, or any spec nested in it,
// refers to.
func (c ChildSpec) SecretNames() []string {
	if c.Supervisor != nil {
		return c.Supervisor.SecretNames()
	}
	return distinct(slices.AppendSeq(c.anyCommand().secrets(), maps.Values(c.Secrets)))
}

// SecretNames returns the sorted names of the secrets that the manifest refers to, including those
// of templates and of replica sets without replicas.
func (s Spec) SecretNames() []string {
	names := collect(&s, commandJSON.secrets)
	var previous map[string]string // replicas repeat it
	for _, c := range s.Workers("", AllWorkers) {
		if len(c.Secrets) > 0 && !maps.Equal(c.Secrets, previous) {
			names, previous = slices.AppendSeq(names, maps.Values(c.Secrets)), c.Secrets
		}
	}
	return distinct(names)
}

// secrets validates the secrets of a worker.
func (v *validator) secrets(at string, c ChildSpec) {
	if len(c.Secrets) == 0 {
		return
	}
	if len(c.Secrets) > maxSecretsOfChild {
		v.add(at+"secrets", "too many secrets: %d (the limit is %d)", len(c.Secrets), maxSecretsOfChild)
		return
	}
	env, _ := c.command().object()["env"].(map[string]any)
	for _, variable := range sortedKeys(c.Secrets) {
		at, wrongName := at+"secrets."+variable, WrongSecretName(c.Secrets[variable])
		switch {
		case !validLabel(variable, maxSecretName) || strings.Contains(variable, "="):
			v.add(strings.TrimSuffix(at, "."+variable), "%.140q is not a valid variable name", variable)
		case strings.HasPrefix(variable, "SUPNODE_") || variable == "PORT" && c.HasPort():
			v.add(at, "%s is reserved: it is set by the node", variable)
		case env[variable] != nil:
			v.add(at, "%s is also set in env; remove one of them", variable)
		case wrongName != "":
			v.add(at, "%s", wrongName)
		}
	}
}

var argSecretName = regexp.MustCompile(`^\w+$`)

// argSecrets validates the field arg_secrets.
func (o *object) argSecrets(secrets map[string]string) {
	if len(secrets) > maxSecretsOfChild {
		o.wrong("arg_secrets", "too many secrets: %d (the limit is %d)", len(secrets), maxSecretsOfChild)
		return
	}
	for _, name := range sortedKeys(secrets) {
		if len(name) > maxSecretName || !argSecretName.MatchString(name) {
			o.wrong("arg_secrets", "%.140q is not a valid name; use 1 to %d letters, digits and _", name, maxSecretName)
		} else if why := WrongSecretName(secrets[name]); why != "" {
			o.wrong("arg_secrets."+name, "%s", why)
		}
	}
}
