//go:build linux

package guardian

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// These functions build the event with which the end of a task is reported to the agent.

func (t *task) ended(reason sup.ExitReason, detail string) agent.Ended {
	return agent.Ended{Key: t.spawn.Key, Inc: t.spawn.Inc, Reason: reason, Detail: detail}
}

// withCause adds the cause to an exit. The cause must not quote the output of a program.
func withCause(cause string, e agent.Ended) agent.Ended {
	e.Cause = cause
	return e
}

// killedBy returns the exit of a command that the node has killed for the given reason.
func (t *task) killedBy(why string) agent.Ended {
	if why == killRequested { // the cluster knows why it asked
		return t.ended(sup.ExitKilled, why)
	}
	return withCause(why, t.ended(sup.ExitKilled, why))
}

// initFailed returns the exit of a start that has failed.
func (t *task) initFailed(detail string) agent.Ended {
	e := t.ended(sup.ExitError, detail)
	e.InitFailed = true
	e.Unfit = t.phase < phaseRunning // the program never ran, so another node may do better
	return e
}

// notStarted is the exit of a task whose lease expired before it could start. The exit of a keep command
// is reported to the cluster even after a lapse, so it must not look like a failed start.
func (t *task) notStarted() agent.Ended {
	if t.spawn.Keep {
		return t.ended(sup.ExitNodeDown, leaseOver)
	}
	return t.killedBy(leaseOver)
}

// exited converts a wait status to an exit event. fenced means that the command had no lease.
func (t *task) exited(status syscall.WaitStatus, fenced bool) agent.Ended {
	killDetail := t.kill.detail
	switch killed := diedOfSIGKILL(status); {
	case t.kill.isFailure() && killed, t.notify.aborted:
		return withCause(t.kill.failureCause, t.ended(sup.ExitError, t.kill.failure))
	case t.kill.isFailure(): // the probe failed because the command had exited
		killDetail = ""
	case t.exit.waited: // any kill has hit only the survivors
		killDetail = ""
	case killed && fenced && !t.kill.sent(): // the fence has killed it
		killDetail = leaseOver
	}
	reason := reasonOf(status, t.stop.begun, killDetail != "", t.program.NormalExit)
	detail := detailOf(status, reason, killDetail)
	if reason == sup.ExitKilled {
		return t.killedBy(detail)
	}
	e := withCause(detail, t.ended(reason, detail))
	if limit := t.exit.limitHit; limit != "" && reason == sup.ExitError {
		e.Cause, e.Detail = limit, limit+" ("+detail+")"
	}
	e.ExitStatus = shellStatus(status)
	return e
}

// shortRun is the run time below which a successful exit suggests a misconfiguration.
const shortRun = 2 * time.Second

// hint explains an exit with status 0 that was probably unintended, or returns "".
func (t *task) hint() string {
	switch {
	case t.exit.leftProcesses:
		return sup.HintDaemonized
	case t.spawn.MayEnd || t.exit.runTime >= shortRun || len(t.program.NormalExit) > 0:
		return ""
	case t.program.StdinOpen:
		return sup.HintExitedImmediately
	}
	return sup.HintExitedImmediately + sup.HintStdin
}

// The wait statuses for the exit codes 126 and 127. A wait status has the exit code in its second byte.
const (
	statusNotExecutable syscall.WaitStatus = 126 << 8
	statusNotFound      syscall.WaitStatus = 127 << 8
)

// explainExecFailure gives a container whose init process could not start the program the exit status of
// docker run, and returns a suffix for the exit detail. Podman's init, catatonit, exits with status 1 in
// that case, and does not name the program.
func (t *task) explainExecFailure(status syscall.WaitStatus) (syscall.WaitStatus, string) {
	if !t.isContainer() || t.exit.tail == nil || t.bundles == nil || status.ExitStatus() != 1 {
		return status, ""
	}
	_, why, failed := strings.Cut(t.exit.tail.String(), "failed to exec pid1: ")
	program := t.mask().Apply(t.bundles.image.Program(sup.ExecArgs(t.program)))
	switch {
	case !failed:
		return status, ""
	case strings.HasPrefix(why, "No such file"):
		return statusNotFound, fmt.Sprintf(": the image has no program %.200q, or lacks its interpreter", program)
	}
	return statusNotExecutable, fmt.Sprintf(": the program %.200q cannot be executed", program)
}
