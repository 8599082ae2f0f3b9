package supervisor

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A command has two forms. As it is written, $${ stands for ${ in env and args, a whole value $$NAME stands for
// $NAME, and a reference that would become a password is an error. As it is stored, a node passes on whatever it
// does not replace, as nodes always have. The leader converts between them, so no stored spec changes its meaning.

// bracedReference matches the beginning of a reference with its escapes, and the rest if there is no nesting.
const bracedReference = `\$+\{(?:[^{}$]*\})?`

var (
	// referenceText also matches a reference without braces, if it is the whole text.
	referenceText = regexp.MustCompile(bracedReference + `|^\$+[A-Za-z_]\w*$`)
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
	isWhole  bool   // it is the whole argument or value
	isCode   bool   // it is in the argument after -c, which a program such as su passes to a shell
}

func (r reference) hasBraces() bool { return strings.HasPrefix(r.text, "${") }

// name returns the NAME of $NAME, ${NAME}, ${NAME:-default} or ${SECRET:NAME}, and whether r has one of these forms.
func (r reference) name() (name string, isVariable bool) {
	if !r.hasBraces() {
		return r.text[len("$"):], true
	}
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
	case !r.hasBraces():
		return false
	case r.child.Secrets[name] != "", r.command.ArgSecrets[name] != "", slices.Contains(r.child.SecretNames(), name):
		return true
	case !isVariable:
		return false
	}
	return r.variable != "" || strings.HasPrefix(r.text, "${SECRET:") || r.command.EnvSecret != "" && inEnvSecret(r.child, name)
}

// isLoneVariable reports whether r is a variable that stands for a whole argument or value. It needs an escape
// too, but only in a new or changed child, because earlier releases have accepted it.
func (r reference) isLoneVariable() bool {
	_, isVariable := r.name()
	return isVariable && r.isWhole && !r.isCode
}

// refusal describes a reference that needs an escape. It quotes no value.
func (r reference) refusal() string {
	name, _ := r.name()
	stored := cmp.Or(r.child.Secrets[name], r.command.ArgSecrets[name], "SECRET")
	place, remedy := "env."+r.variable, fmt.Sprintf("write ${%s} with secrets: {%[1]s: %s}", name, stored)
	if r.variable == "" {
		place, remedy = "args", fmt.Sprintf("write ${SECRET:%s} with arg_secrets: {%[1]s: %s}", name, stored)
	}
	switch {
	case r.text == "$PORT" && r.child.HasPort():
		remedy = "write " + portVariable
	case r.text == portVariable:
		remedy = "add a port, as in port: 8080"
	}
	shown, escape := "${"+name+"}", "$${ for a literal ${"
	if !r.hasBraces() {
		shown, escape = r.text, "$"+r.text+" if that text is meant"
	}
	return fmt.Sprintf("nothing replaces %s in %s, so the program would get that text; %s, or write %s", shown, place, remedy, escape)
}

// editReferences returns a copy of s in which each reference has the number of escapes that edit returns. It
// visits only the commands that contain marker.
func (s Spec) editReferences(marker string, edit func(Key, reference) (escapes int)) Spec {
	s = s.Clone()
	walker{scope: AllWorkers, edits: true}.spec(s.Name, &s, func(k Key, c *ChildSpec) bool {
		c.editTexts(marker, func(command *ExecArgs, variable, previous, text string) string {
			return referenceText.ReplaceAllStringFunc(text, func(match string) string {
				escapes := strings.LastIndex(match, "$")
				r := reference{
					child: c, command: command, variable: variable, text: match[escapes:], escapes: escapes,
					isWhole: match == text, isCode: previous == "-c",
				}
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
	return s.editReferences("$$", func(_ Key, r reference) int { return max(r.escapes-1, 0) })
}

// Escaped is the inverse of Unescaped. Its result passes CheckReferences.
func (s Spec) Escaped() Spec {
	return s.editReferences("$", func(_ Key, r reference) int {
		if r.escapes > 0 || r.isLoneVariable() || r.needsEscape(func(*ChildSpec, string) bool { return true }) {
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

// LoneVariable describes an argument or a value of env, as it is written, that is wholly a variable which nothing
// replaces. It returns "" if the worker has none.
func (c ChildSpec) LoneVariable() (refusal string) {
	Spec{Children: []ChildSpec{c}}.editReferences("$", func(_ Key, r reference) int {
		if refusal == "" && r.escapes == 0 && r.isLoneVariable() {
			refusal = r.refusal()
		}
		return r.escapes
	})
	return refusal
}
