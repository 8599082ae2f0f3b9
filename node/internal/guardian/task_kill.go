//go:build linux

package guardian

// killState records why the node ends a command by force. Each text is empty until it applies, and is
// never cleared.
//
// A failure makes the exit a crash, which counts towards the restart intensity. It comes with SIGKILL,
// except that the watchdog first sends SIGABRT.
type killState struct {
	requested    string // the exit detail of a kill that was asked for; guarded by Runner.mu
	detail       string // the exit detail, once SIGKILL has been sent
	failure      string // the exit detail if the command was unhealthy or not ready in time
	failureCause string // failure without the output of probes; empty after a restart in place
}

// sent reports whether the command has been sent SIGKILL.
func (k *killState) sent() bool { return k.detail != "" }

// isFailure reports whether the command is at fault.
func (k *killState) isFailure() bool { return k.failure != "" }

// recordFailure blames the command. Only detail may quote the output of a program.
func (k *killState) recordFailure(cause, detail string) { k.failureCause, k.failure = cause, detail }
