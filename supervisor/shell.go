package supervisor

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/supnode/supnode/internal/manifest/cmdline"
)

// Shell syntax has no effect in a command that is not run by a shell.
var (
	shellVariable = regexp.MustCompile(`(?:^|[=:/,@])(\$[A-Z_][A-Z0-9_]*|\$\{\w+\}|%\(ENV_\w+\)s)`)
	bracedText    = regexp.MustCompile(bracedReference)
	shellOperator = regexp.MustCompile(`^(\|\|?|&&?|;|<|[12&]?>>?|2>&1)$`)
)

// shellSyntaxWarning returns a warning if the command's args or env appear to contain shell syntax.
func (c ChildSpec) shellSyntaxWarning(name string) string {
	if !c.mentions("$", "%", "|", "&", ";", "<", ">", `\`) {
		return ""
	}
	warn := func(word, in string) string {
		if word == "$PORT" && c.HasPort() {
			return fmt.Sprintf("$PORT in %s of %q is passed literally; write %s, which the node replaces", in, name, portVariable)
		}
		return fmt.Sprintf(`%s in %s of %q is passed literally because no shell is used; env expands ${NAME} if secrets has the key NAME, `+
			`and anything else needs {command: /bin/sh, args: [-c, "exec ..."]}`, word, in, name)
	}
	a, _ := c.spawned()
	var expanded []string // by the node
	if a.Bundle != "" {
		expanded = append(expanded, "${BUNDLE_DIR}", "x", "${ARCH}", "x")
	}
	if len(a.Files) > 0 {
		expanded = append(expanded, FilesDir, "x")
	}
	expand := strings.NewReplacer(expanded...).Replace
	if a.Command != "" && !cmdline.IsShell(a.Command) { // an image's entrypoint may be a shell
		for _, text := range a.Args {
			if found := shellVariable.FindStringSubmatch(expand(text)); found != nil {
				return warn(found[1], "args")
			}
			if shellOperator.MatchString(text) {
				return warn(text, "args")
			}
		}
	}
	for _, variable := range sortedKeys(a.Env) {
		withoutReferences := bracedText.ReplaceAllString(a.Env[variable], "x") // CheckReferences judges those
		if found := shellVariable.FindStringSubmatch(withoutReferences); found != nil {
			return warn(found[1], "env."+variable)
		}
	}
	return ""
}
