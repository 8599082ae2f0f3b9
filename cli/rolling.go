package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/supervisor"
)

// maxRestarts bounds the requests that are made together.
const maxRestarts = 16

// restartAll restarts what runs of a supervisor without an outage, as an apply does it, though its manifest is the same.
func (c *command) restartAll() *cobra.Command {
	var watch time.Duration
	cmd := &cobra.Command{
		Use: "restart SUP", Short: "Restart a supervisor's children, a few at a time", Args: takes("SUP"),
		Long: "Restart running children in start order, for example after their program or env_files\n" +
			"changed. Independent children restart a quarter at a time, dependent ones one by one. Each\n" +
			"batch must stay up for --watch; otherwise the remaining children are not restarted.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, atOnce, err := c.running(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if len(ids) == 0 {
				return fmt.Errorf("%s has no running children", args[0])
			}
			for done := 0; done < len(ids); done += atOnce {
				some := ids[done:min(done+atOnce, len(ids))]
				err := c.restartSome(cmd.Context(), args[0], some)
				if err == nil {
					err = c.watch(cmd.Context(), args[0], some, watch)
				}
				if left := len(ids) - done - len(some); err != nil && left > 0 {
					return fmt.Errorf("%w\n%d remaining children of %s were not restarted", err, left, args[0])
				}
				if err != nil {
					return err
				}
			}
			return c.says("%s: %d restarted", args[0], len(ids))(client.Answer{})
		},
	}
	watches(cmd, &watch)
	return cmd
}

// running are the children of a supervisor that are to run, in start order, and how many of them may be missing at a time.
func (c *command) running(ctx context.Context, sup string) (ids []supervisor.ChildID, atOnce int, err error) {
	cl, err := c.cluster()
	if err != nil {
		return nil, 0, err
	}
	defer cl.Close()
	var info supervisor.Info
	if err := cl.Get(ctx, &info, nil, "v1", "supervisors", sup); err != nil {
		return nil, 0, err
	}
	all, err := c.pages(ctx, "children", url.Values{}, "v1", "supervisors", sup, "children")
	if err != nil {
		return nil, 0, err
	}
	for _, raw := range all {
		var ch supervisor.ChildInfo
		if err := json.Unmarshal(raw, &ch); err != nil {
			return nil, 0, fmt.Errorf("decode response: %w", err)
		}
		if ch.Status != supervisor.StatusStopped && ch.Status != supervisor.StatusExited {
			ids = append(ids, ch.ID)
		}
	}
	if info.Strategy.InOrder() {
		return ids, 1, nil
	}
	return ids, min(supervisor.AtOnce(len(ids)), maxRestarts), nil
}

// restartSome restarts children together, and waits until they run.
func (c *command) restartSome(ctx context.Context, sup string, ids []supervisor.ChildID) error {
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	defer cl.Close()
	failed := make([]error, len(ids))
	var restarts sync.WaitGroup
	for i, id := range ids {
		restarts.Go(func() {
			_, failed[i] = cl.Do(ctx, client.Request{Method: http.MethodPost, Path: append(childPath(sup, string(id)), "restart")})
		})
	}
	restarts.Wait()
	return errors.Join(failed...)
}
