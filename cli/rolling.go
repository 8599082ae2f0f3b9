package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// restartFromClient restarts children in batches, for clusters below state version 3, which have
// no server-side restart.
func (c *command) restartFromClient(ctx context.Context, sup string, watch time.Duration) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	info, err := cl.Supervisor(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	children, err := cl.Children(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	if children = slices.DeleteFunc(children, isDown); len(children) == 0 {
		return fmt.Errorf("%s has no running children", sup)
	}
	left, size := len(children), min(supervisor.AtOnce(len(children)), maxConcurrent)
	if info.Strategy.InOrder() {
		size = 1
	}
	for batch := range slices.Chunk(children, size) {
		var ids []supervisor.ChildID
		for _, ch := range batch {
			ids = append(ids, ch.ID)
		}
		if _, err = c.forEachChild(ctx, batch, (*api.Client).RestartChild); err == nil {
			err = c.watch(ctx, sup, ids, watch)
		}
		if left -= len(batch); err != nil {
			return fmt.Errorf("%w%s", err, when(left > 0, fmt.Sprintf("\n%d remaining children of %s were not restarted", left, sup)))
		}
	}
	return c.printsLine("%s: %d restarted", sup, len(children))(httpclient.Answer{})
}
