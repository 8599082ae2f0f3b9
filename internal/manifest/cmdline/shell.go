// Package cmdline recognizes shells, their scripts, and programs that hand their work to another service in the
// command line of a child.
package cmdline

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	scriptOption = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	valueOption  = regexp.MustCompile(`^[-+][a-zA-Z]*[oO]$`)
	shells       = []string{"ash", "bash", "busybox", "dash", "fish", "ksh", "sh", "zsh"}
)

// IsShell reports whether a word names a shell.
func IsShell(word string) bool { return slices.Contains(shells, path.Base(word)) }

// Scripts returns the indexes of the arguments that follow a shell's -c. The shell may itself be an
// argument, as of env or tini.
func Scripts(command string, args []string) (scripts []int) {
	afterShell, awaitsScript := IsShell(command), false
	for i, arg := range args {
		isOption := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+")
		switch {
		case !afterShell:
			afterShell = IsShell(arg)
		case isOption:
			awaitsScript = awaitsScript || scriptOption.MatchString(arg)
		case i > 0 && valueOption.MatchString(args[i-1]): // as in -o pipefail
		case awaitsScript:
			scripts, afterShell, awaitsScript = append(scripts, i), false, false
		default: // the file of a script, or an applet of busybox
			afterShell = IsShell(arg)
		}
	}
	return scripts
}
