//go:build linux

package guardian

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// reasonOf returns a command's exit reason (S5). asked means that it was told to stop, and forced
// that it was killed. normal lists the normal exit statuses and defaults to 0.
func reasonOf(status syscall.WaitStatus, asked, forced bool, normal []int) sup.ExitReason {
	switch {
	case forced && diedOfSIGKILL(status):
		return sup.ExitKilled
	case asked || forced:
		return sup.ExitShutdown
	case status.Exited() && (len(normal) == 0 && status.ExitStatus() == 0 || slices.Contains(normal, status.ExitStatus())):
		return sup.ExitNormal
	}
	return sup.ExitError
}

// describeStatus formats a wait status.
func describeStatus(status syscall.WaitStatus) string {
	switch {
	case status.Signaled() && status.CoreDump():
		return "signal: " + status.Signal().String() + " (core dumped)"
	case status.Signaled():
		return "signal: " + status.Signal().String()
	}
	return fmt.Sprintf("exit status %d", status.ExitStatus())
}

// shellStatus converts a wait status to the number that a shell reports.
func shellStatus(status syscall.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// detailOf is the detail of a command's exit.
func detailOf(status syscall.WaitStatus, reason sup.ExitReason, forcedBecause string) string {
	switch {
	case reason == sup.ExitNormal && status.ExitStatus() == 0:
		return ""
	case reason == sup.ExitKilled:
		return forcedBecause
	}
	return describeStatus(status)
}

// cannotStart explains a fork or exec error and suggests a remedy.
func cannotStart(errno syscall.Errno, file, dir string) string {
	explanations := map[syscall.Errno]string{
		syscall.ENOENT: fmt.Sprintf(
			"its interpreter (the #! line of a script, the loader of a program) or dir %s does not exist on this node",
			dir),
		syscall.EACCES:  fmt.Sprintf("the command's user may not execute it or enter dir %s", dir),
		syscall.EPERM:   "the command's user may not execute it",
		syscall.ENOEXEC: "it is neither an executable for this machine nor a script with a #! line",
		syscall.E2BIG:   "its arguments and environment are too long",
		syscall.EAGAIN:  "the node has too many processes or commands; raise the process limit or run fewer",
		syscall.ENOMEM:  "the node is out of memory",
		syscall.ETXTBSY: "its file is open for writing",
		syscall.EMFILE:  "the node has too many open files; raise the limit of open files",
		syscall.ENOSYS:  "its limits need Linux 5.7 or later",
		syscall.ENFILE:  "the machine has too many open files",
	}
	if syscall.Geteuid() == 0 {
		explanations[syscall.EPERM] += ", or the node lacks CAP_SETUID, as when a drop-in after accounts.conf clears AmbientCapabilities"
	}
	why := errno.Error()
	if d, known := explanations[errno]; known {
		why = d + " (" + why + ")"
	}
	return fmt.Sprintf("%s cannot be started: %s", file, why)
}

// killRequested is the exit detail of a command that the agent asked to kill.
const killRequested = "killed"

// killedAtOnce is the exit detail of a stop without a grace period.
const killedAtOnce = "killed at once"

// stopTimeoutDetail is the exit detail of a command that ignored its stop signal.
func stopTimeoutDetail(timeout time.Duration) string {
	return "did not stop within " + timeout.String()
}

// startFailure explains why the guardian could not start a command or probe.
func startFailure(s wire.Started, of wire.Spawn) string {
	if s.Setup != "" {
		return fmt.Sprintf("%s cannot be started: %s", of.Path, s.Setup)
	}
	return cannotStart(syscall.Errno(s.Errno), of.Path, of.Dir)
}

// leaseOver is the exit detail of a command killed by lease expiry.
const leaseOver = "node lease expired"

func diedOfSIGKILL(status syscall.WaitStatus) bool {
	return status.Signaled() && status.Signal() == syscall.SIGKILL
}
