package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// The exit statuses.
const (
	exitDone    = 0
	exitRefused = 1 // the request failed, the cluster was unreachable, or the node failed
	exitUsage   = 2 // usage error or invalid file
	exitPending = 3 // an apply, rollback or scale has not finished, and may still succeed
)

// pendingError is the error of a rollout that the cluster may still carry out.
type pendingError struct {
	error
	supervisor string
}

func (e pendingError) Unwrap() error { return e.error }

func (e pendingError) Error() string {
	return fmt.Sprintf("%v; to learn the outcome, run `supnode wait %s`", e.error, e.supervisor)
}

// markPending distinguishes a rollout of sup that outlives the request from one that has failed.
func markPending(sup string, err error) error {
	p, ok := errors.AsType[*httpclient.Problem](err)
	if ok && p.MayCommit || httpclient.Interrupted(err) ||
		failedWith(err, supervisor.CodeStopPending, supervisor.CodeOutcomeUnknown) {
		return pendingError{err, sup}
	}
	return err
}

// usageError is a mistake on the command line.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// isUsage reports whether err is a mistake on the command line.
func isUsage(err error) bool { return errors.As(err, &usageError{}) }

type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

// withStatus makes supnode print err and exit with status, such as that of a job.
func withStatus(err error, status int) error { return statusError{err, status} }

// exitStatus returns the process exit status for an error.
func exitStatus(err error) int {
	var file yamlfile.Errors
	var given statusError
	var program programStatus
	switch {
	case errors.As(err, &program):
		return int(program)
	case errors.As(err, &given):
		return given.status
	case err == nil:
		return exitDone
	case isUsage(err) || errors.As(err, &file):
		return exitUsage
	case errors.As(err, &pendingError{}):
		return exitPending
	}
	return exitRefused
}

// reportError prints the error, if any, of the command line args, with hints at its cause.
func (c *command) reportError(err error, args []string, program string) {
	switch {
	case err == nil || errors.As(err, new(programStatus)):
	case wantsJSON(args):
		printJSONError(c.Err, err)
	default:
		printError(c.Err, err)
		if c.usedContext != "" && (errors.As(err, new(*net.OpError)) || httpclient.Untrusted(err) || failedWith(err, "unauthorized")) {
			fmt.Fprintf(c.Err, "This command used the context %q; see %s context list.\n", c.usedContext, program)
		}
		if needsUpgrade(err) {
			fmt.Fprintln(c.Err, upgradeHint(err))
		}
	}
}

// printError prints err. For an API error it adds each invalid field and each node's reason.
func printError(w io.Writer, err error) {
	var p *httpclient.Problem
	if !errors.As(err, &p) {
		text := err.Error()
		if own := (*supervisor.Problem)(nil); errors.As(err, &own) && own.Detail != "" { // local validation: omit the error code
			text = strings.Replace(text, own.Error(), own.Detail, 1)
		}
		fmt.Fprintf(w, "supnode: %s\n", text)
		return
	}
	text := err.Error()
	if len(p.Errors) > 1 {
		text = strings.Replace(text, p.Error(), p.Title, 1)
	}
	if p.Code == "unauthorized" {
		text += " (--token, or SUPNODE_TOKEN)"
	}
	fmt.Fprintf(w, "supnode: %s\n", eventline.Printable(text))
	if len(p.Errors) > 1 {
		for _, wrong := range p.Errors {
			fmt.Fprintf(w, "  %s: %s\n", eventline.Printable(wrong.Location), eventline.Printable(wrong.Message))
		}
	}
	for _, node := range slices.Sorted(maps.Keys(p.Reasons)) {
		if !strings.Contains(p.Detail, p.Reasons[node]) {
			fmt.Fprintf(w, "  %s: %s\n", node, eventline.Printable(p.Reasons[node]))
		}
	}
}
