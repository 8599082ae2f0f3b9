package supervisor

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A command has two forms. As it is written, $${ stands for ${ in env and args, and a reference that would
// become a password is an error. As it is stored, a node passes on whatever it does not replace, as nodes
// always have. The leader converts between them, so no stored spec changes its meaning. A Compose project has
// only the stored form, because Compose has its own interpolation.

var (
	// referenceText matches the beginning of a reference with its escapes, and the rest if there is no nesting.
	referenceText = regexp.MustCompile(`\$+\{(?:[^{}$]*\})?`)
	// variableReference matches the references that people expect to be replaced.
	variableReference = regexp.MustCompile(`^\$\{(?:SECRET:([\w.-]+)|([A-Za-z_]\w*)(?::[-?][^}]*)?)\}$`)
)

// reference is a text such as ${NAME} that no node replaces.
type reference struct {
	child    *ChildSpec
	command  *ExecArgs
	variable string // the entry of env that contains it; empty in an argument
	text     string // with one $
	escapes  int    // the number of further $ before it
}

// name returns the NAME of ${NAME}, ${NAME:-default} or ${SECRET:NAME}, and whether r has one of these forms.
func (r reference) name() (name string, isVariable bool) {
	if m := variableReference.FindStringSubmatch(r.text); m != nil {
		return cmp.Or(m[1], m[2]), true
	}
	return strings.TrimSuffix(r.text[len("${"):], "}"), false
}

func (r reference) isReplacedByNode() bool {
	name, _ := r.name()
	switch {
	case r.text == portVariable && r.child.HasPort(), r.text == FilesDir && len(r.command.Files) > 0:
		return true
	case r.command.Bundle != "" && (r.text == "${BUNDLE_DIR}" || r.text == "${ARCH}"):
		return true
	case r.variable != "":
		return r.text == "${"+name+"}" && r.child.Secrets[name] != ""
	}
	return r.text == "${SECRET:"+name+"}" && r.command.ArgSecrets[name] != ""
}

// needsEscape reports whether r is likely to be a mistake. inEnvSecret says if env_secret sets a variable.
func (r reference) needsEscape(inEnvSecret func(*ChildSpec, string) bool) bool {
	name, isVariable := r.name()
	switch {
	case r.child.Secrets[name] != "", r.command.ArgSecrets[name] != "", slices.Contains(r.child.SecretNames(), name):
		return true
	case !isVariable:
		return false
	}
	return r.variable != "" || strings.HasPrefix(r.text, "${SECRET:") || r.command.EnvSecret != "" && inEnvSecret(r.child, name)
}

// refusal describes a reference that needs an escape. It quotes no value.
func (r reference) refusal() string {
	name, _ := r.name()
	stored := cmp.Or(r.child.Secrets[name], r.command.ArgSecrets[name], "SECRET")
	place, remedy := "env."+r.variable, fmt.Sprintf("write ${%s} with secrets: {%[1]s: %s}", name, stored)
	switch {
	case r.variable == "":
		place, remedy = "args", fmt.Sprintf("write ${SECRET:%s} with arg_secrets: {%[1]s: %s}", name, stored)
	case r.text == portVariable:
		remedy = "add a port, as in port: 8080"
	}
	return fmt.Sprintf("nothing replaces ${%s} in %s, so the program would get that text; %s, or write $${ for a literal ${",
		name, place, remedy)
}

// editReferences returns a copy of s in which each reference has the number of escapes that edit returns. It
// visits only the commands that contain marker.
func (s Spec) editReferences(marker string, edit func(Key, reference) (escapes int)) Spec {
	s = s.Clone()
	if s.Compose {
		return s
	}
	walker{scope: AllWorkers, edits: true}.spec(s.Name, &s, func(k Key, c *ChildSpec) bool {
		c.editTexts(marker, func(command *ExecArgs, variable, text string) string {
			return referenceText.ReplaceAllStringFunc(text, func(match string) string {
				escapes := strings.Index(match, "${")
				r := reference{child: c, command: command, variable: variable, text: match[escapes:], escapes: escapes}
				if r.isReplacedByNode() {
					return match
				}
				return strings.Repeat("$", edit(k, r)) + r.text
			})
		})
		return true
	})
	return s
}

// Unescaped converts a manifest as it is written into one as a cluster stores it.
func (s Spec) Unescaped() Spec {
	return s.editReferences("$${", func(_ Key, r reference) int { return max(r.escapes-1, 0) })
}

// Escaped is the inverse of Unescaped. Its result passes CheckReferences.
func (s Spec) Escaped() Spec {
	return s.editReferences("${", func(_ Key, r reference) int {
		if r.escapes > 0 || r.needsEscape(func(*ChildSpec, string) bool { return true }) {
			return r.escapes + 1
		}
		return 0
	})
}

// CheckReferences refuses a manifest, as it is written, in which a text such as ${PASSWORD} would be passed
// literally. inEnvSecret reports whether the env_secret of a child sets a variable.
func (s Spec) CheckReferences(inEnvSecret func(child *ChildSpec, variable string) bool) (p *Problem) {
	s.editReferences("${", func(k Key, r reference) int {
		if p == nil && r.escapes == 0 && r.needsEscape(inEnvSecret) {
			p = InvalidSpec([]FieldError{{Location: strings.Trim(string(k.Supervisor)+"/"+string(k.Child), "/"), Message: r.refusal()}})
		}
		return r.escapes
	})
	return p
}
