package admission

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/manifest/cmdline"
	sup "github.com/supnode/supnode/supervisor"
)

// checkCommandLines refuses a new or changed command that would run with a false password, or beside its replacement.
func (r *candidate) checkCommandLines(context.Context) *sup.Problem {
	if !r.isWritten() || r.mode == Drift {
		return nil
	}
	for _, d := range distinctCommands(r.Spec) {
		command := d.command()
		why := cmp.Or(r.loneVariables[d.key], literalSecret(d, command), emptySecret(d, command), unstoppable(d, command))
		if why != "" && !r.isUnchanged(d) {
			return refuse(d.key, why)
		}
	}
	return nil
}

var (
	// foreignReference matches a variable as a shell, Kubernetes or supervisord would expand it. Within a word or
	// after another $, the text is more likely a part of a hash or of a template.
	foreignReference = regexp.MustCompile(`(?:^|[=:/,@ ])(\$(\w+)|\$\((\w+)\)|%\(ENV_(\w+)\)s)`)
	// scriptReference matches ${NAME} and ${SECRET:NAME}.
	scriptReference = regexp.MustCompile(`\$\{(SECRET:)?([A-Za-z_][\w.-]*)\}`)
)

// literalSecret describes a reference to one of the child's secrets in a form that no node replaces, or returns "".
// It skips arguments with white space, which may be code for an interpreter, as after su -c.
func literalSecret(d declaration, command sup.ExecArgs) string {
	find := func(text string) (reference, name, stored string) {
		for _, m := range foreignReference.FindAllStringSubmatch(text, -1) {
			name = cmp.Or(m[2:]...)
			wasEscaped := text == "$"+name // otherwise it is a lone variable
			if stored = cmp.Or(d.spec.Secrets[name], command.ArgSecrets[name]); stored != "" && !wasEscaped {
				return m[1], name, stored
			}
		}
		return "", "", ""
	}
	const format = "nothing replaces %[1]s in %[2]s of %[3]s, so the program would get that text; write %[4]s: {%[5]s: %[6]s}, " +
		"or $${%[5]s} if the program expands ${%[5]s} itself"
	for _, variable := range slices.Sorted(maps.Keys(command.Env)) {
		if reference, name, stored := find(command.Env[variable]); reference != "" {
			return fmt.Sprintf(format, reference, "env."+variable, d, "${"+name+"} with secrets", name, stored)
		}
	}
	scripts := cmdline.Scripts(command.Command, command.Args)
	for i, arg := range command.Args {
		if slices.Contains(scripts, i) || strings.ContainsAny(arg, " \t\n") {
			continue
		}
		if reference, name, stored := find(arg); reference != "" {
			return fmt.Sprintf(format, reference, "args", d, "${SECRET:"+name+"} with arg_secrets", name, stored)
		}
	}
	return ""
}

// emptySecret describes a reference to one of the child's secrets that the shell of its script would replace with
// nothing, or returns "".
func emptySecret(d declaration, command sup.ExecArgs) string {
	for _, i := range cmdline.Scripts(command.Command, command.Args) {
		script := command.Args[i]
		for _, m := range scriptReference.FindAllStringSubmatch(script, -1) {
			reference, hasPrefix, name := m[0], m[1] != "", m[2]
			isArgument, isVariable := command.ArgSecrets[name] != "", d.spec.Secrets[name] != ""
			mayBeSet := isVariable || command.Env[name] != "" || len(command.EnvFile) > 0 || command.EnvSecret != "" ||
				strings.Contains(script, name+"=")
			var remedy string
			switch {
			case hasPrefix && !isArgument && isVariable:
				remedy = "write ${" + name + "}, because secrets sets that variable"
			case hasPrefix && !isArgument && len(command.ArgSecrets) > 0:
				remedy = "add " + name + " to arg_secrets, or correct the name"
			case !hasPrefix && isArgument && !mayBeSet:
				remedy = "move " + name + " from arg_secrets to secrets"
			default:
				continue
			}
			return fmt.Sprintf("the shell of %s would not get a secret for %s; %s", d, reference, remedy)
		}
	}
	return ""
}

// unstoppable describes a permanent command whose work would run in another service, or returns "". Commands that are
// meant to end get only a warning, because they often just ask that service for something.
func unstoppable(d declaration, command sup.ExecArgs) string {
	c := d.spec
	if c.Restart == sup.Transient || c.Restart == sup.Temporary || c.Schedule != nil || c.IsJob() || command.Image != "" {
		return ""
	}
	h := cmdline.MainHandoff(command.Command, command.Args)
	if h == nil {
		return ""
	}
	return fmt.Sprintf("%s in %s hands its work to %s, where supnode cannot stop it, so it would run beside its replacement; %s",
		h.Program, d, h.Service, h.Remedy)
}
