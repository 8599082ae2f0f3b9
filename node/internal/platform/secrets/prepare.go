package secrets

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// keyReloadWait lets the servers notice a key file that has just been changed.
const keyReloadWait = 3 * time.Second

// prepare encrypts the value of a put or a rekey, and refuses to revert to a value that the leader cannot
// decrypt, or to delete a secret that an app needs.
func (s *Service) prepare(ctx context.Context, server service.Server, r *service.Request) (p *sup.Problem) {
	switch cmd := &r.Command; {
	case cmd.RevertSecret != nil && !r.Retry:
		if x := lookUp(server, cmd.RevertSecret.Name); x != nil && x.Previous != nil && s.Lacks(x.Previous.KeyID) {
			p = KeyMissing("the previous value of secret "+x.Name, x.Previous.KeyID, s.host.Peers.Name)
		}
	case cmd.DeleteSecret != nil && !r.Retry:
		server.View(func(state *fsm.State) { p = checkUnused(state, cmd.DeleteSecret.Name) })
	case cmd.RekeySecret != nil:
		p = s.prepareRekey(ctx, server, r)
	case cmd.PutSecret != nil:
		var inUse []string
		var storedHash []byte // an earlier attempt may be applied while the voters are asked
		others := s.votersKeys(ctx, server)
		server.View(func(state *fsm.State) { inUse, storedHash = state.SecretKeys(), state.RequestHash(cmd.Request.Key) })
		*cmd, p = s.Encrypt(*cmd, others, inUse, storedHash)
	}
	return p
}

// checkUnused refuses a secret that has a user. Apply considers only running apps, but a stopped one could not
// start again without its secret, and its database may still expect the value.
func checkUnused(state *fsm.State, name string) *sup.Problem {
	info, _ := state.SecretInfo(name) // Apply reports a missing secret
	if len(info.Users) == 0 {
		return nil
	}
	app := fsm.TopLevel(sup.Name(info.Users[0]))
	user := info.Users[0]
	if !slices.Contains(info.Supervisors, app) {
		user += ", which is stopped"
	}
	return &sup.Problem{Code: sup.CodeConflict, Supervisor: app, Name: name, Detail: fmt.Sprintf(
		"secret %q is used by %s; remove it from the manifest, or remove the app with `supnode rm %s`", name, user, app)}
}

// prepareRekey replaces a client's RekeySecret by one with the new ciphertexts.
func (s *Service) prepareRekey(ctx context.Context, server service.Server, r *service.Request) (p *sup.Problem) {
	rekey := &fsm.RekeySecret{Name: r.Command.RekeySecret.Name}
	r.Command.RekeySecret = rekey
	stored := lookUp(server, rekey.Name)
	if stored == nil || r.Retry {
		return nil // Apply answers
	}
	giveUp := time.Now().Add(keyReloadWait)
	_ = poll.Until(ctx, func() (bool, error) { // p holds the last failure
		rekey.Next, p = s.Rekey(stored, s.votersKeys(ctx, server))
		return p == nil || time.Now().After(giveUp), nil
	})
	return p
}

func lookUp(server service.Server, name string) (x *fsm.Secret) {
	server.View(func(state *fsm.State) { x = state.Secret(name) })
	return x
}
