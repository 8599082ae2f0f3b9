package session

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"syscall"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// The exit statuses.
const (
	exitDone    = 0
	ExitRefused = 1 // the request failed, the cluster was unreachable, or the node failed
	ExitUsage   = 2 // usage error or invalid file
	ExitPending = 3 // an apply, rollback, scale or rolling restart has not finished, and may still succeed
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

// MarkPending distinguishes a rollout of sup that outlives the request from one that has failed.
func MarkPending(sup string, err error) error {
	p, ok := errors.AsType[*httpclient.Problem](err)
	if ok && p.MayCommit || httpclient.Interrupted(err) ||
		FailedWith(err, supervisor.CodeStopPending, supervisor.CodeOutcomeUnknown) {
		return pendingError{err, sup}
	}
	return err
}

// IsPending reports whether err means that a request may still succeed.
func IsPending(err error) bool { return exitStatus(err) == ExitPending }

// usageError is a mistake on the command line.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }

func (e usageError) Unwrap() error { return e.err }

// Usagef returns an error for a mistake on the command line, whose exit status is ExitUsage.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// IsUsage reports whether err is a mistake on the command line.
func IsUsage(err error) bool { return errors.As(err, &usageError{}) }

type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

// WithStatus makes supnode print err and exit with status, such as that of a job.
func WithStatus(err error, status int) error { return statusError{err, status} }

// exitStatus returns the process exit status for an error.
func exitStatus(err error) int {
	var file yamlfile.Errors
	var given statusError
	var program ProgramStatus
	switch {
	case errors.As(err, &program):
		return int(program)
	case errors.As(err, &given):
		return given.status
	case err == nil:
		return exitDone
	case IsUsage(err) || errors.As(err, &file):
		return ExitUsage
	case errors.As(err, &pendingError{}):
		return ExitPending
	}
	return ExitRefused
}

// ProgramStatus makes supnode exit with the status of a program, which has explained itself.
type ProgramStatus int

func (s ProgramStatus) Error() string { return fmt.Sprint("exit status ", int(s)) }

// exitSignal finds the signal in an exit detail, where it may follow a cause such as an OOM kill.
var exitSignal = regexp.MustCompile(`(?:^|\()signal: ([\w/ ]*\w)`)

// JobStatus returns the nonzero status that a shell would report for a failed job.
func JobStatus(exit *supervisor.Exit) (status int) {
	const signaled, maxSignal = 128, 64
	switch {
	case exit.Reason == supervisor.ExitKilled:
		return signaled + int(syscall.SIGKILL)
	case exit.ExitStatus != 0 || exit.Cause != "":
		return cmp.Or(exit.ExitStatus, ExitRefused)
	}
	// Before format 5, only the detail has the status.
	if _, err := fmt.Sscanf(exit.Detail, "exit status %d", &status); err == nil {
		return cmp.Or(status, ExitRefused)
	}
	if m := exitSignal.FindStringSubmatch(exit.Detail); m != nil {
		for n := 1; n <= maxSignal; n++ {
			if syscall.Signal(n).String() == m[1] {
				return signaled + n
			}
		}
	}
	return ExitRefused // for example, lost with its node
}
