package admission

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/envfile"
	sup "github.com/supnode/supnode/supervisor"
)

// checkReferences refuses a ${NAME} that would be passed literally, and records the request without its
// escapes. Specs that come from the state have none.
func (r *candidate) checkReferences(context.Context) *sup.Problem {
	c := &r.Command
	isWritten := c.StartSupervisor != nil || c.ApplyManifest != nil || r.Kind == fsm.IntentAdd
	if !isWritten || r.returning {
		return nil
	}
	written := *r.Spec
	if r.Made { // the part from the template is in the stored form
		written = written.Escaped()
		copy(written.Children[0].Args[r.templateArgs():], r.Spec.Children[0].Args[r.templateArgs():])
	}
	r.setSpec(written.Unescaped()) // even if it is refused, because a dry run shows its changes
	if p := written.CheckReferences(r.inEnvSecret); p != nil || r.mode == Drift {
		return p
	}
	r.loneVariables = map[sup.Key]string{}
	for _, d := range distinctCommands(&written) {
		r.loneVariables[d.key] = d.spec.LoneVariable()
		if why := r.loneVariables[d.key]; why != "" && !r.isWritten() && r.Made {
			return refuse(d.key, why)
		}
		if p := r.checkNewEscapes(d); p != nil {
			return p
		}
	}
	return nil
}

// escapedVariable matches a whole value such as $$NAME.
var escapedVariable = regexp.MustCompile(`^\$\$[A-Za-z_]\w*$`)

// checkNewEscapes keeps a value that release 0.13 has passed with both of its $ from losing one. It may be a password.
func (r *candidate) checkNewEscapes(written declaration) *sup.Problem {
	command := written.command()
	isInUse := func(text string, deployed func(sup.ExecArgs) bool) bool {
		if !escapedVariable.MatchString(text) {
			return false
		}
		was, isDeployed := r.deployed()[written.key]
		return isDeployed && deployed(was.command())
	}
	const format = "%s of %s begins with $$, which now stands for one $; to keep the deployed value, begin it with $$$"
	for _, variable := range slices.Sorted(maps.Keys(command.Env)) {
		if text := command.Env[variable]; isInUse(text, func(a sup.ExecArgs) bool { return a.Env[variable] == text }) {
			return refuse(written.key, fmt.Sprintf(format, "env."+variable, written))
		}
	}
	for i, text := range command.Args {
		if isInUse(text, func(a sup.ExecArgs) bool { return i < len(a.Args) && a.Args[i] == text }) {
			return refuse(written.key, fmt.Sprintf(format, fmt.Sprintf("args[%d]", i), written))
		}
	}
	return nil
}

// inEnvSecret reports whether the env_secret of a child sets a variable. checkSecrets has refused a secret
// that cannot be read.
func (r *candidate) inEnvSecret(child *sup.ChildSpec, variable string) bool {
	entries, _ := envfile.ParseSecret(r.secretValue(child.EnvSecretName()))
	return slices.ContainsFunc(entries, func(entry string) bool { return strings.HasPrefix(entry, variable+"=") })
}

// secretValue returns nil if the secret does not exist or cannot be read.
func (r *candidate) secretValue(name string) (value []byte) {
	r.View(func(s *fsm.State) {
		if stored := s.Secret(name); stored != nil {
			value, _ = r.Keys.Value(stored)
		}
	})
	return value
}
