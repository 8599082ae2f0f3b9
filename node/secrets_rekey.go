package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// keyReloadWait lets the servers notice a key file that has just been changed.
const keyReloadWait = 3 * time.Second

// RekeySecret encrypts the current and the previous value of a secret with the first key of
// secrets.key_file. Its version stays the same, and no child restarts.
func (n *Node) RekeySecret(ctx context.Context, name string) (sup.SecretInfo, error) {
	return n.changeSecret(ctx, name, fsm.Command{RekeySecret: &fsm.RekeySecret{Name: name}})
}

// prepareRekey replaces a client's RekeySecret by one with the new ciphertexts.
func (s *server) prepareRekey(ctx context.Context, cmd *fsm.Command) (p *sup.Problem) {
	var stored *fsm.Secret
	var retry bool
	name := cmd.RekeySecret.Name
	s.replica.FSM.View(func(state *fsm.State) { stored, retry = state.Secret(name), state.RequestHash(cmd.Request.Key) != nil })
	if cmd.RekeySecret = (&fsm.RekeySecret{Name: name}); stored == nil || retry {
		return nil // Apply answers
	}
	giveUp := time.Now().Add(keyReloadWait)
	_ = poll.Until(ctx, func() (bool, error) { // p holds the last failure
		cmd.RekeySecret.Next, p = s.node.keys.Rekey(stored, s.votersKeys(ctx))
		return p == nil || time.Now().After(giveUp), nil
	})
	return p
}
