//go:build linux

package guardian

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// oneDirectory gives every command the same directory as its volume data.
type oneDirectory string

func (oneDirectory) Check() error           { return nil }
func (oneDirectory) Current(sup.Key) string { return "" }
func (d oneDirectory) Open(context.Context, VolumeUser) (map[sup.ChildID]string, error) {
	return map[sup.ChildID]string{"data": string(d)}, nil
}

var dataVolume = []sup.Key{{Supervisor: "pool", Child: "data"}}

// writerRig has a command with a volume, to which a process outside its session keeps appending.
type writerRig struct {
	*rig
	writer agent.Spawn
	file   string
}

func newWriterRig(t *testing.T, cgroup string, change func(*Program)) *writerRig {
	volume := t.TempDir()
	r := &writerRig{rig: newRig(t, func(c *Config) { c.Cgroup, c.NamedVolumes = cgroup, oneDirectory(volume) }), file: filepath.Join(volume, "log")}
	p := Program{Command: "/bin/sh", Args: []string{"-c", `setsid sh -c 'while :; do echo x >> "$0"; sleep 0.01; done' "$0" & wait`, r.file}, Volumes: []string{"data"}}
	if change != nil {
		change(&p)
	}
	r.writer = r.start(p)
	r.waitStarted(r.writer)
	r.awaitWrite()
	return r
}

func (r *writerRig) written() int {
	text, _ := os.ReadFile(r.file)
	return len(text)
}

func (r *writerRig) awaitWrite() {
	r.t.Helper()
	before := r.written()
	await.True(r.t, "the command writes", func() bool { return r.written() > before })
}

func TestPauseStopsEveryProcessAndSuspendsProbes(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	timeout := startAllowance()
	r := newWriterRig(t, machine.TempCgroup(t), func(p *Program) {
		p.Liveness = &sup.Liveness{Command: []string{"/bin/sleep", "0.05"}, Interval: 100e6, Timeout: sup.Of(timeout), Failures: 1}
	})
	other := filepath.Join(r.dir, "other")
	failOn(t, r.Pause(t.Context(), dataVolume, time.Minute, func(context.Context) error {
		before := r.written()
		r.waitEnd(r.shell("touch " + other)) // commands without the volume are not affected
		time.Sleep(timeout + time.Second/5)
		if r.written() != before {
			t.Error("a process has written during the pause")
		}
		return nil
	}))
	for range 10 {
		r.awaitWrite()
	}
	if e, ended := r.endOf(r.writer); ended {
		t.Errorf("the pause has ended the command: %+v", e)
	}
}

func TestGuardianEndsPauseWhileRunnerHangs(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	r := newWriterRig(t, machine.TempCgroup(t), nil)
	worked := false
	err := r.Pause(t.Context(), dataVolume, startAllowance(), func(context.Context) error {
		release := make(chan struct{})
		defer close(release)
		r.loop.calls <- func() { <-release }
		r.awaitWrite()
		worked = true
		return nil
	})
	if !errors.Is(err, ErrPauseTooLong) || !worked {
		t.Errorf("got %v; the work has run: %t", err, worked)
	}
}

func TestChangeOfCommandVoidsPause(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	for want, change := range map[string]func(*writerRig){
		"was started": func(r *writerRig) { r.waitEnd(r.start(Program{Command: "/bin/true", Volumes: []string{"data"}})) },
		"was stopped": func(r *writerRig) {
			r.Stop(agent.Stop{Key: r.writer.Key, Inc: r.writer.Inc, Timeout: int64(time.Minute)})
			if e := r.waitEnd(r.writer); e.Reason != sup.ExitShutdown {
				r.t.Errorf("the command did not get its stop signal: %+v", e)
			}
		},
		"has exited": func(r *writerRig) { // the fence kills frozen processes
			r.lease(time.Millisecond)
			r.waitEnd(r.writer)
		},
		"was entered with exec": func(r *writerRig) {
			null, err := os.Open(os.DevNull)
			failOn(r.t, err)
			defer null.Close()
			_, err = r.Exec(r.t.Context(), r.writer.Key, r.writer.Inc, console.ExecRequest{Command: []string{"/bin/true"}}, console.Streams{Files: [3]*os.File{null, null, null}})
			failOn(r.t, err)
		},
		"was restarted": func(r *writerRig) {
			thaw, err := r.Freeze(r.t.Context())
			failOn(r.t, err)
			r.awaitWrite()
			thaw()
		},
	} {
		t.Run(want, func(t *testing.T) {
			r := newWriterRig(t, machine.TempCgroup(t), nil)
			err := r.Pause(t.Context(), dataVolume, time.Hour, func(context.Context) error { change(r); return nil })
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestPauseNeedsCgroup(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newWriterRig(t, CgroupOff, nil)
	err := r.Pause(t.Context(), dataVolume, time.Minute, func(context.Context) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "has no cgroup of its own") {
		t.Errorf("got %v", err)
	}
}

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
