package admission

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/envfile"
	sup "github.com/supnode/supnode/supervisor"
)

// checkReferences refuses a ${NAME} that would be passed literally, and records the request without its
// escapes. Specs that come from the state have none.
func (r *candidate) checkReferences(context.Context) (p *sup.Problem) {
	c := &r.Command
	isWritten := c.StartSupervisor != nil || c.ApplyManifest != nil || r.Kind == fsm.IntentAdd
	if !isWritten || r.returning {
		return nil
	}
	var stored sup.Spec
	switch {
	case !r.Made:
		stored, p = r.unescape(*r.Spec)
		r.setSpec(stored)
	case c.StartChild != nil:
		c.StartChild = new(*c.StartChild)
		c.StartChild.Args, p = r.unescapeAppended(c.StartChild.Args)
	default:
		c.Activate = new(*c.Activate)
		c.Activate.Args, p = r.unescapeAppended(c.Activate.Args)
	}
	return p
}

// unescape returns the stored form of a manifest even if it refuses it, because a dry run shows its changes.
func (r *candidate) unescape(written sup.Spec) (sup.Spec, *sup.Problem) {
	return written.Unescaped(), written.CheckReferences(r.inEnvSecret)
}

// unescapeAppended is unescape for the arguments that a request appends to those of a stored template.
func (r *candidate) unescapeAppended(args [][]byte) (stored [][]byte, p *sup.Problem) {
	spec := r.Spec.Escaped()
	for i, arg := range args {
		lastArgs(&spec, len(args))[i] = arg
	}
	spec, p = r.unescape(spec)
	r.Spec = &spec
	for _, arg := range lastArgs(&spec, len(args)) {
		stored = append(stored, arg)
	}
	return stored, p
}

// lastArgs returns the last n arguments of the only child.
func lastArgs(s *sup.Spec, n int) []json.RawMessage {
	args := s.Children[0].Args
	return args[len(args)-n:]
}

// inEnvSecret reports whether the env_secret of a child sets a variable. checkSecrets has refused a secret
// that cannot be read.
func (r *candidate) inEnvSecret(child *sup.ChildSpec, variable string) bool {
	var value []byte
	r.View(func(s *fsm.State) {
		if stored := s.Secret(child.EnvSecretName()); stored != nil {
			value, _ = r.Keys.Value(stored)
		}
	})
	entries, _ := envfile.ParseSecret(value)
	return slices.ContainsFunc(entries, func(entry string) bool { return strings.HasPrefix(entry, variable+"=") })
}
