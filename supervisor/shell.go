package supervisor

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Shell syntax has no effect in a command that is not run by a shell.
var (
	shellVariable = regexp.MustCompile(`(?:^|[=:/,@])(\$[A-Z_][A-Z0-9_]*|\$\{\w+\}|%\(ENV_\w+\)s)`)
	shellOperator = regexp.MustCompile(`^(\|\|?|&&?|;|<|[12&]?>>?|2>&1)$`)
	scriptOption  = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	valueOption   = regexp.MustCompile(`^[-+][a-zA-Z]*[oO]$`)
	shells        = []string{"ash", "bash", "busybox", "dash", "fish", "ksh", "sh", "zsh"}
)

// shellScripts returns the indexes of the arguments that follow a shell's -c. The shell may itself be an
// argument, as of env or tini.
func shellScripts(command string, args []string) (scripts []int) {
	isShell := func(word string) bool { return slices.Contains(shells, path.Base(word)) }
	afterShell, awaitsScript := isShell(command), false
	for i, arg := range args {
		isOption := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+")
		switch {
		case !afterShell:
			afterShell = isShell(arg)
		case isOption:
			awaitsScript = awaitsScript || scriptOption.MatchString(arg)
		case i > 0 && valueOption.MatchString(args[i-1]): // as in -o pipefail
		case awaitsScript:
			scripts, afterShell, awaitsScript = append(scripts, i), false, false
		default: // the file of a script, or an applet of busybox
			afterShell = isShell(arg)
		}
	}
	return scripts
}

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
	if a.Command != "" && !slices.Contains(shells, path.Base(a.Command)) { // an image's entrypoint may be a shell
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
		withoutReferences := referenceText.ReplaceAllString(a.Env[variable], "x") // CheckReferences judges those
		if found := shellVariable.FindStringSubmatch(withoutReferences); found != nil {
			return warn(found[1], "env."+variable)
		}
	}
	return ""
}
