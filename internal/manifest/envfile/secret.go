package envfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

var (
	// secretName also allows the names that only containers use, such as discovery.type.
	secretName = regexp.MustCompile(`^\w[\w.:/@\[\]-]*$`)
	// innerPassword matches the password of a URL or of a connection string such as Host=db;Password=….
	innerPassword = regexp.MustCompile(`://[^:/@\s]*:([^/\s]+)@|(?i:\b(?:password|pwd)=)([^;&\s]+)`)

	// The parser drops a carriage return at the end of a line, so a continuation follows each.
	escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", "\r\\\n")
)

// ParseSecret is Parse for the value of an env_secret.
func ParseSecret(text []byte) ([]string, error) {
	return parse(text, syntax{isName: secretName.MatchString}, func(int, string) {})
}

// FormatSecret is the inverse of ParseSecret. Equal variables give equal text.
func FormatSecret(env map[string]string) (text []byte, err error) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		switch {
		case !secretName.MatchString(name):
			name, _, _ = strings.Cut(name, " ") // the rest may be a value
			return nil, fmt.Errorf("the name of the variable that begins with %.40q is invalid; write NAME=VALUE", name)
		case slices.Contains(sup.ReservedEnv, name):
			return nil, fmt.Errorf("%s is set by supnode; use another name", name)
		case strings.Contains(env[name], "\x00"):
			return nil, fmt.Errorf("the value of %s contains a NUL byte", name)
		}
		text = fmt.Appendf(text, "%s=\"%s\"\n", name, escaper.Replace(env[name]))
	}
	return text, nil
}

// Changed returns the names of the variables that differ between two results of FormatSecret. Those that
// were added begin with +, and those that were removed with -.
func Changed(before, after []byte) (names []string) {
	variables := func(text []byte) map[string]string {
		values := map[string]string{}
		entries, _ := ParseSecret(text)
		for _, entry := range entries {
			name, value, _ := strings.Cut(entry, "=")
			values[name] = value
		}
		if formatted, _ := FormatSecret(values); !slices.Equal(formatted, text) {
			return nil // a line of a key file could pass for a name
		}
		return values
	}
	old := variables(before)
	for name, value := range variables(after) {
		if was, known := old[name]; !known {
			names = append(names, "+"+name)
		} else if was != value {
			names = append(names, name)
		}
		delete(old, name)
	}
	for name := range old {
		names = append(names, "-"+name)
	}
	slices.Sort(names)
	return names
}

// minCredential keeps settings such as USE_TOKENS=true from counting as credentials.
const minCredential = 6

// Credentials returns the values of a variable that look like credentials: its whole value, or the
// passwords in its URLs and connection strings. It decides which variables of a Compose file become secrets, so a
// change would restart services. Masks also use the wider search of secret.Find.
func Credentials(name, value string) (found []string) {
	if secret.Sensitive(name) && len(value) >= minCredential {
		found = append(found, value)
	}
	for _, match := range innerPassword.FindAllStringSubmatch(value, -1) {
		found = append(found, match[1]+match[2])
	}
	return found
}

// MaskSecret adds a stored secret to m, with the credentials inside it. The secret may be an env_secret, which also
// holds settings such as "1" that cannot all be hidden.
func MaskSecret(m *secret.Mask, text []byte) {
	m.Add(text)
	m.AddCredentials(secret.Find("", string(text)))
	env, _ := ParseSecret(text)
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		m.AddCredentials(append(Credentials(name, value), secret.Find(name, value)...))
	}
}
