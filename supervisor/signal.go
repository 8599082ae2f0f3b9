package supervisor

import (
	"fmt"
	"slices"
	"strings"
)

// Signals lists the signals that can be sent to a command manually.
var Signals = append(slices.Clone(StopSignals), "SIGKILL")

// ParseSignal parses the name of one of Signals, such as SIGHUP, HUP or hup.
func ParseSignal(text string) (StopSignal, error) {
	s := StopSignal("SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG"))
	if slices.Contains(Signals, s) {
		return s, nil
	}
	names := make([]string, len(Signals))
	for i, s := range Signals {
		names[i] = string(s)
	}
	return "", InvalidSpec([]FieldError{{Location: "signal", Message: fmt.Sprintf("%q is not a signal that can be sent; use one of %s", text, strings.Join(names, ", "))}})
}
