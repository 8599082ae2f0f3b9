package supervisor_test

import (
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func TestParseDaemonSignals(t *testing.T) {
	for text, want := range map[string]sup.StopSignal{
		"ttin": "SIGTTIN", "SIGTSTP": "SIGTSTP", "RTMIN": "SIGRTMIN", "rtmin+30": "SIGRTMIN+30", "RTMIN+31": "", "": "",
	} {
		if got, err := sup.ParseSignal(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestNewExecValuesNeedFormat3(t *testing.T) {
	for field, a := range map[string]sup.ExecArgs{
		"stop_signal": {StopSignal: "SIGPWR"}, "group": {Group: "www"}, "watchdog": {Watchdog: 1e9},
	} {
		a.Command = "/bin/true"
		version, place := format.Needs(sup.ChildSpec{Behavior: sup.ExecBehavior, Args: sup.Args(a)})
		if version != 3 || place != "args[0]."+field {
			t.Errorf("%s: version %d at %q", field, version, place)
		}
	}
}
