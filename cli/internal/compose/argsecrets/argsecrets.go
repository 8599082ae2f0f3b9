package argsecrets

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
)

var (
	// A mark holds a variable's name and value, in characters that are never split into words.
	marks = regexp.MustCompile("\uE002(\\w+)=([0-9a-f]+)\uE003")
	// plainDefault matches an escaped dollar sign, or a variable whose default is one word.
	plainDefault = regexp.MustCompile(`\$\$|\$\{(\w+)(:?-)([^${}"'\\\s]+)\}`)
)

// IsCredential reports whether a variable must stay out of the manifest.
func IsCredential(name, value string) bool {
	return secret.Sensitive(name) || len(envfile.Credentials(name, value)) > 0
}

func mark(name, value string) string {
	if value == "" || !IsCredential(name, value) {
		return value
	}
	return fmt.Sprintf("\uE002%s=%x\uE003", name, value)
}

// Mark interpolates a scalar, with marks for credentials and for their defaults.
func Mark(text string, lookup template.Mapping) string {
	text = plainDefault.ReplaceAllStringFunc(text, func(match string) string {
		if m := plainDefault.FindStringSubmatch(match); m[1] != "" {
			return "${" + m[1] + m[2] + mark(m[1], m[3]) + "}"
		}
		return match
	})
	marked, _ := template.Substitute(text, func(name string) (string, bool) { // the caller reports errors
		value, set := lookup(name)
		return mark(name, value), set
	})
	return marked
}

// Set holds the credentials of one service, by their names in arg_secrets.
type Set map[string]string

// Words returns a command with references to the credentials, which it adds to s. marked has the result of Mark for
// each element of a list or, if isLine is set, for a line to split. The variables for which isPublic is true are kept.
func (s Set) Words(marked []string, isLine bool, isPublic func(name string) bool) (words types.ShellCommand, err error) {
	for _, text := range marked {
		words = append(words, marks.ReplaceAllStringFunc(text, func(match string) string {
			m := marks.FindStringSubmatch(match)
			decoded, _ := hex.DecodeString(m[2]) // mark has encoded it
			name, value := m[1], string(decoded)
			if isPublic(name) {
				return value
			}
			// A variable can have several defaults, and the command can contain what looks like a reference.
			for cmp.Or(s[name], value) != value || strings.Contains(strings.Join(marked, ""), secret.ArgReference(name)) {
				name += "_"
			}
			s[name] = value
			return secret.ArgReference(name)
		}))
	}
	if isLine {
		err = words.DecodeMapstructure(words[0])
	}
	return words, err
}

// Stored returns the value of the secret for a name. The node removes one final newline.
func (s Set) Stored(name string) []byte {
	if strings.HasSuffix(s[name], "\n") {
		return []byte(s[name] + "\n")
	}
	return []byte(s[name])
}
