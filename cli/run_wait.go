package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/supervisor"
)

// jobError makes supnode exit with the status of the job that it waited for.
type jobError struct {
	error
	status int
}

// runJob starts a supervisor, waits until it stops and returns how its child exited.
func (c *command) runJob(ctx context.Context, name string, manifest []byte) error {
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	defer cl.Close()
	ans, err := cl.Do(ctx, client.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: manifest})
	if err == nil {
		err = c.printWarnings(ans)
	}
	if err != nil {
		return err
	}
	_, err = pollUntil(ctx, c, 0, []string{"v1", "supervisors", name}, func(s supervisor.Info) (string, error) {
		return when(s.Status != supervisor.StatusStopped, fmt.Sprintf("waiting for %s; for its output: supnode logs -f %[1]s", name)), nil
	})
	if err != nil {
		return err
	}
	var ch supervisor.ChildInfo
	if ans, _ = c.endedChild(ctx, name, soleChild); ans.Into(&ch) != nil || ch.LastExit == nil {
		return fmt.Errorf("%s has stopped, but its exit status could not be read", name)
	}
	result := eventline.Printable(fmt.Sprintf("%s ran on %s and exited: %s", name, ch.Node, lastExit(ch)))
	err = c.printAnswer(ans, c.printsLine("%s", result))
	if ch.LastExit.Reason == supervisor.ExitNormal {
		return err
	}
	failed := jobError{errors.New(eventline.Printable(name + " failed" + when(ch.LastExit.Output != "", ": "+ch.LastExit.Output))), 0}
	if _, err := fmt.Sscanf(ch.LastExit.Detail, "exit status %d", &failed.status); err != nil || failed.status == 0 {
		failed.status = exitRefused // killed, stopped or lost with its node
	}
	return failed
}
