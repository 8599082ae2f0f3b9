package envfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

var (
	// secretName also allows the names that only containers use, such as discovery.type.
	secretName    = regexp.MustCompile(`^\w[\w.:/@\[\]-]*$`)
	sensitiveName = regexp.MustCompile(`(?i)PASS|SECRET|TOKEN|KEY|_PWD?$`)
	// harmlessWord matches the products and words that only contain a sensitive one.
	harmlessWord = regexp.MustCompile(`(?i)KEY(CLOAK|DB|STONE|SPACE|BOARD)|(^|_)(VAL|MISS|MON)KEY|PASS(BOLT|ENGER|PORT|IVE)|(^|_)(BY|COM)PASS|TOKENIZER`)
	// settingName matches a setting that concerns a credential without being one, such as TLS_KEY_FILE.
	settingName = regexp.MustCompile(`(?i)_(VERSION|TAG|IMAGE|PORT|HOST|DIR|PATH|FILE)$`)
	// innerPassword matches the password of a URL or of a connection string such as Host=db;Password=….
	innerPassword = regexp.MustCompile(`://[^:/@\s]*:([^/\s]+)@|(?i:\b(?:password|pwd)=)([^;&\s]+)`)

	// The parser drops a carriage return at the end of a line, so a continuation follows each.
	escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", "\r\\\n")
)

// ParseSecret is Parse for the value of an env_secret.
func ParseSecret(text []byte) ([]string, error) {
	return parse(text, secretName.MatchString, func(int, string) {})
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

// Sensitive reports whether the name of a variable suggests that it holds a credential.
func Sensitive(name string) bool {
	if strings.HasSuffix(strings.ToUpper(name), "SECRET_PATH") { // often the secret part of a URL
		return true
	}
	return sensitiveName.MatchString(harmlessWord.ReplaceAllString(name, "")) && !settingName.MatchString(name)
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
// passwords in its URLs and connection strings.
func Credentials(name, value string) (found []string) {
	if Sensitive(name) && len(value) >= minCredential {
		found = append(found, value)
	}
	for _, match := range innerPassword.FindAllStringSubmatch(value, -1) {
		found = append(found, match[1]+match[2])
	}
	return found
}
