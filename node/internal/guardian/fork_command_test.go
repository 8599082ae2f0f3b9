//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// A command starts with the attributes in its spec, and they do not leak to the next command.
func TestInitialProcessAttributes(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	show := func(name string, p Program) string {
		out := filepath.Join(r.dir, name)
		p.Command, p.Args = "/bin/sh", []string{"-c", "(umask; ulimit -n; ulimit -Hn) | tr '\\n' ' ' > " + out}
		if e := r.waitEnd(r.start(p)); e.Reason != sup.ExitNormal {
			t.Fatalf("the command %s ended with %+v, want the reason %s", name, e, sup.ExitNormal)
		}
		text, err := os.ReadFile(out)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	before := show("before", Program{})
	if got := show("own", Program{Umask: "027", Limits: &sup.Limits{OpenFiles: 100}}); got != "0027 100 100" {
		t.Errorf("umask and file limits are %s, want 0027 100 100", got)
	}
	if after := show("after", Program{}); after != before {
		t.Errorf("the next command has %s, want %s", after, before)
	}
	if e := r.waitEnd(r.start(Program{Command: "/bin/true", Limits: &sup.Limits{OpenFiles: 1 << 30}})); !e.InitFailed || !strings.Contains(e.Detail, "LimitNOFILE") {
		t.Errorf("open_files above the node's limit: %+v", e)
	}
	for open, c := range map[bool]struct{ within, want string }{ // timeout exits with 124 when it expires
		false: {"180", sup.HintExitedImmediately + sup.HintStdin}, true: {"0.2", "exit status 124"},
	} {
		if e := r.waitEnd(r.start(Program{Command: "/usr/bin/timeout", Args: []string{c.within, "cat"}, StdinOpen: open})); e.Detail != c.want {
			t.Errorf("stdin_open is %t: %+v", open, e)
		}
	}
}

func TestStopSignalToMainProcess(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	for to, want := range map[sup.StopTarget]string{sup.StopMain: "finished", sup.StopGroup: ""} {
		up, done := filepath.Join(r.dir, "up"+string(to)), filepath.Join(r.dir, "done"+string(to))
		script := `trap 'echo > ` + up + `.asked; wait; exit 0' TERM; sh -c 'echo > ` + up + `; until [ -e ` + up + `.asked ]; do sleep 0.01; done; echo finished > ` + done + `' & wait`
		s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", script}, StopSignalTo: to})
		await.True(t, "the worker is up", func() bool { _, err := os.Stat(up); return err == nil })
		stopIn(r, time.Minute)(s)
		if e := r.waitEnd(s); e.Reason != sup.ExitShutdown {
			t.Errorf("after a stop signal to %s, the command ended with %+v, want the reason %s",
				to, e, sup.ExitShutdown)
		}
		if text, _ := os.ReadFile(done); strings.TrimSpace(string(text)) != want {
			t.Errorf("%s: the worker wrote %q, want %q", to, text, want)
		}
	}
}

func TestNormalExits(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	for _, c := range []struct {
		status string
		normal []int
		reason sup.ExitReason
		detail string
	}{{"3", []int{0, 3}, sup.ExitNormal, "exit status 3"}, {"0", []int{0, 3}, sup.ExitNormal, ""}, {"4", []int{0, 3}, sup.ExitError, "exit status 4"}, {"0", []int{3}, sup.ExitError, "exit status 0"}} {
		e := r.waitEnd(r.start(Program{Command: "/bin/sh", Args: []string{"-c", "exit " + c.status}, NormalExit: c.normal}))
		if e.Reason != c.reason || e.Detail != c.detail {
			t.Errorf("status %s of %v: %+v", c.status, c.normal, e)
		}
	}
}
