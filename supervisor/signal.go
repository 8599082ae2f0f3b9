package supervisor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Signals lists the signals that can be sent to a command manually.
var Signals = append(slices.Clone(StopSignals), "SIGKILL", "SIGSTOP", "SIGCONT", "SIGCHLD", "SIGURG", "SIGIO",
	"SIGPIPE", "SIGPROF", "SIGVTALRM", "SIGXCPU", "SIGXFSZ", "SIGTRAP", "SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL", "SIGSYS")

var realtimeSignal = regexp.MustCompile(`^SIGRTMIN(\+([12]?[0-9]|30))?$`)

// ParseSignal parses the name of one of Signals, such as SIGHUP, HUP or hup, or of a real-time
// signal from SIGRTMIN to SIGRTMIN+30.
func ParseSignal(text string) (StopSignal, error) {
	s := StopSignal("SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG"))
	if slices.Contains(Signals, s) || realtimeSignal.MatchString(string(s)) {
		return s, nil
	}
	return "", InvalidSpec([]FieldError{
		{
			Location: "signal",
			Message:  fmt.Sprintf("%q is not a signal that can be sent; use a name such as HUP, TERM, USR1, TTIN or RTMIN+1", text),
		},
	})
}
