//go:build linux

package guardian

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func (r *rig) startKeep(p Program) agent.Spawn {
	r.index++
	s := spawnOf(r.session, fmt.Sprintf("keep%d", r.index), r.index, p)
	s.Keep = true
	r.Spawn(s)
	return s
}

// Both commands have a daemonized descendant with an empty environment.
func TestFenceSparesOnlyKeepCommands(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	keepProgram, keepFile := ticker(r.dir, "daemon", "BARE")
	stopProgram, stopFile := ticker(r.dir, "daemon", "BARE")
	stop, keep := r.start(stopProgram), r.startKeep(keepProgram)
	keepPID, stopPID := waitTicks(t, keepFile), waitTicks(t, stopFile)

	r.fence = min(r.fence, 5*time.Second)
	deadline := r.lease(time.Millisecond)
	if r.waitEnd(stop); alive(stopPID) {
		t.Error("the daemon of a stop command survived the fence")
	}
	await.True(t, "the keep command outlives the second fence", func() bool {
		_, last, _ := ticks(keepFile)
		return last > deadline+int64(r.fence)
	})
	if late := r.startKeep(keepProgram); r.waitEnd(late).Reason != sup.ExitNodeDown || r.started(late) {
		t.Error("a keep command was not refused without a lease")
	}

	r.session.Seq++
	r.lease(time.Hour)
	r.waitStarted(r.shell("exec sleep 1000"))
	if e, ended := r.endOf(keep); ended || !alive(keepPID) {
		t.Fatalf("the keep command did not survive into the next session: %+v", e)
	}
	if r.Close(); alive(keepPID) {
		t.Error("the keep command survived Close")
	}
}

func TestKeepProbesWithoutLease(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	began, ready, probes := filepath.Join(r.dir, "began"), filepath.Join(r.dir, "ready"), filepath.Join(r.dir, "probes")
	s := r.startKeep(Program{
		Command: "/bin/sh", Args: []string{"-c", "touch " + began + "; exec sleep 1000"},
		Ready: &sup.Ready{Command: []string{"/bin/sh", "-c", "test -e " + ready}, Interval: 20e6},
		Liveness: &sup.Liveness{
			Command: []string{"/bin/sh", "-c", "echo >> " + probes + "; exit 1"}, Interval: 100e6, Timeout: 10e9, Failures: 1,
		},
	})
	await.Nil(t, "the command runs", func() error { _, err := os.Stat(began); return err })
	r.Fence()
	if err := os.WriteFile(ready, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r.waitStarted(s)
	await.True(t, "failed probes are ignored", func() bool { text, _ := os.ReadFile(probes); return len(text) >= 3 })

	r.session.Seq++
	r.lease(time.Hour)
	if e := r.waitEnd(s); e.Reason != sup.ExitError || !strings.Contains(e.Detail, "liveness probe failed") {
		t.Errorf("with a new lease: %+v", e)
	}
}
