package node

import (
	"context"
	"errors"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/poll"
)

// diskInterval is how often a local node measures its free space.
const diskInterval = 2 * time.Second

// watchDisk warns when the disk becomes nearly full, until ctx is done. It serves a local node, whose
// problems nobody queries.
func (n *Node) watchDisk(ctx context.Context) {
	warned := false
	for range poll.Every(ctx, diskInterval) {
		if warned {
			warned = diskspace.IsShort(n.cfg.DataDir) // a disk that hovers at the limit gets one warning
		} else if err := diskspace.Check(n.cfg.DataDir, 0); errors.Is(err, diskspace.ErrNoSpace) {
			n.log.Warn("the disk is nearly full; free some space, because the node stops if it cannot write", "error", err)
			warned = true
		}
	}
}

// reportPendingUpgrade calls warnOfPendingUpgrade once the node has joined its cluster.
func (n *Node) reportPendingUpgrade(ctx context.Context) {
	_ = poll.Until(ctx, func() (bool, error) { // it fails only at shutdown
		joined := n.agent.Status().Live && n.version() != 0
		return joined && n.warnOfPendingUpgrade(ctx) == nil, nil
	})
}
