package node

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// explainStart says what a child that has been given to a node waits for. Only the leader knows the
// images and bundles of the nodes, from reports that may be a few seconds old. It must not run in a view.
func (s *server) explainStart(c *sup.ChildInfo) {
	starting := c.Status == sup.StatusStarting || c.Status == sup.StatusRestarting
	if !starting || c.Node == "" || c.PendingReason != "" || !s.node.isLeader() {
		return
	}
	var command sup.ExecArgs
	if c.Behavior == sup.ExecBehavior {
		command, _ = sup.ParseExecArgs(c.Args) // an invalid command does not start
	}
	image, key := command.Image, sup.Key{Supervisor: c.Supervisor, Child: c.ID}
	command.Image = "" // the bundle of an uploaded image is needed only until it is loaded
	switch {
	case s.lacksKeyFor(key):
		c.PendingReason = "waiting for the key of a secret; see `supnode secrets list`"
	case slices.ContainsFunc(command.Bundles(), func(d sup.Digest) bool { return !s.node.bundles.Leader(s).Has(c.Node, d) }):
		c.PendingReason = fmt.Sprintf("waiting for %s to download its bundle", c.Node)
	case image != "" && !s.node.images.Leader(s).Has(c.Node, image):
		c.PendingReason = fmt.Sprintf("waiting for %s to pull its image", c.Node)
	default:
		s.replica.FSM.View(func(state *fsm.State) {
			if child := state.Child(key); child != nil {
				c.PendingReason = child.StartCondition()
			}
		})
	}
}

// lacksKeyFor reports whether this server cannot decrypt a secret of a child.
func (s *server) lacksKeyFor(k sup.Key) (lacks bool) {
	s.replica.FSM.View(func(state *fsm.State) {
		if c := state.Child(k); c != nil {
			lacks = slices.ContainsFunc(c.Spec.SecretNames(), func(name string) bool {
				secret := state.Secret(name)
				return secret != nil && s.node.secrets.Lacks(secret.Current.KeyID)
			})
		}
	})
	return lacks
}
