package replica

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/poll"
)

// Preconnect keeps connections to the other voters ready for an election until ctx is done.
func (r *Replica) Preconnect(ctx context.Context) {
	for poll.Next(ctx, 3*r.Timeout) {
		if _, leader := r.Raft.LeaderWithID(); leader == "" {
			continue // the configuration may be stale
		}
		var others []raft.ServerAddress
		for _, id := range r.VoterIDs() {
			if id != r.id {
				others = append(others, raft.ServerAddress(id))
			}
		}
		r.layer.Preconnect(ctx, others)
	}
}
