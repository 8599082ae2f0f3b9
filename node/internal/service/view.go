package service

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	sup "github.com/supnode/supnode/supervisor"
)

// AwaitView waits for a fact of the view as long as a request waits for a leader. It then fails with
// no_leader, and names the subject.
func (h *Host) AwaitView(ctx context.Context, subject string, known func(*view.Snapshot) bool) error {
	limit := request.LeaderTimeout(ctx)
	for began := time.Now(); !known(h.View.Load()); {
		if time.Since(began) >= limit {
			return &sup.Problem{Code: sup.CodeNoLeader, Node: h.Peers.Name, Detail: fmt.Sprintf(
				"node %s does not know %s, and no leader was reached in %s: %s", h.Peers.Name, subject, limit, h.Router.Diagnosis())}
		}
		if err := h.Life.Sleep(ctx, routing.RetryInterval); err != nil {
			return err
		}
	}
	return nil
}
