package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"syscall"

	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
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
	ans, err := cl.Do(ctx, httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: manifest})
	if err == nil {
		err = c.printWarnings(ans)
	}
	if err != nil {
		return err
	}
	_, err = pollUntil(ctx, c, 0, with((*api.Client).Supervisor, supervisor.Name(name)), func(s supervisor.Info) (string, error) {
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
	failure := name + " failed" + when(ch.LastExit.Output != "", ": "+ch.LastExit.Output)
	return jobError{errors.New(eventline.Printable(failure)), jobStatus(ch.LastExit)}
}

// exitSignal finds the signal in an exit detail, where it may follow a cause such as an OOM kill.
var exitSignal = regexp.MustCompile(`(?:^|\()signal: ([\w/ ]*\w)`)

// jobStatus returns the nonzero status that a shell would report for a failed job.
func jobStatus(exit *supervisor.Exit) (status int) {
	const signaled, maxSignal = 128, 64
	if _, err := fmt.Sscanf(exit.Detail, "exit status %d", &status); err == nil {
		return cmp.Or(status, exitRefused)
	}
	if exit.Reason == supervisor.ExitKilled {
		return signaled + int(syscall.SIGKILL)
	}
	if m := exitSignal.FindStringSubmatch(exit.Detail); m != nil {
		for n := 1; n <= maxSignal; n++ {
			if syscall.Signal(n).String() == m[1] {
				return signaled + n
			}
		}
	}
	return exitRefused // for example, lost with its node
}
