package node

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/identity"
)

// hasNoPeers replays the log of a stopped node, and reports whether it names no other server or agent.
func hasNoPeers(ctx context.Context, id *identity.Identity) (bool, error) {
	if !id.HadRaft() {
		return id.Cluster() == "", nil // it is either new or an agent
	}
	r := &offlineRecovery{RecoveryPlan: backend.RecoveryPlan{Node: id.Name()}, id: id}
	r.fsm = fsm.Options{ShareSpecs: true}.NewFSM(hclog.NewNullLogger(), func(err error) { r.lost = err })
	servers, err := r.readDisk(ctx, nil)
	if errors.Is(err, errNoServer) {
		return false, nil
	}
	if err := cmp.Or(err, r.lost); err != nil {
		return false, err
	}
	alone := len(servers) == 0
	r.fsm.View(func(state *fsm.State) {
		for member := range state.Nodes() {
			alone = alone && member.Name == r.Node
		}
	})
	return alone, nil
}
