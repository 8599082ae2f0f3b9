package guardian

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// noexecRig returns a rig whose stand-in for /run has noexec, and whose stand-in for /dev/shm has the given flags.
func noexecRig(t *testing.T, shmFlags uintptr, options ...func(*Config)) (_ *rig, dirs []string) {
	for _, flags := range []uintptr{unix.MS_NOEXEC, shmFlags} {
		dir := machine.MountTmpfs(t, t.TempDir(), "mode=755")
		if err := unix.Mount("", dir, "", unix.MS_REMOUNT|flags, ""); err != nil {
			t.Fatal(err)
		}
		if err := unix.Mount("", dir, "", unix.MS_SHARED, ""); err != nil { // as under systemd
			t.Fatal(err)
		}
		dirs = append(dirs, filepath.Join(dir, "nodes"))
	}
	usual := runrecord.Dirs
	t.Cleanup(func() { runrecord.Dirs = usual })
	runrecord.Dirs = func() []string { return dirs }
	withoutBundles := func(c *Config) { c.Bundles = struct{ Bundles }{} } // the tests use none
	return newRig(t, append(options, withoutBundles)...), dirs
}

// withoutMounting calls f on a thread that may not mount.
func withoutMounting(t *testing.T, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		header, usual := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
		if err := unix.Capget(&header, &usual[0]); err != nil {
			t.Error(err)
		}
		defer unix.Capset(&header, &usual[0])
		reduced := usual
		reduced[0].Effective &^= 1 << unix.CAP_SYS_ADMIN
		if err := unix.Capset(&header, &reduced[0]); err != nil {
			t.Error(err)
		}
		f()
	}()
	<-done
}

var ownScript = map[string]sup.File{"run": {Content: new("#!/bin/sh\necho ran; exit 1\n"), Mode: "755"}}

func TestOwnFileRunsDespiteNoexec(t *testing.T) {
	p := Program{Command: sup.FilesDir + "/run", Files: ownScript}
	for _, mayMount := range []bool{true, false} {
		t.Run(fmt.Sprint("mayMount=", mayMount), func(t *testing.T) {
			var r *rig
			var dirs []string
			if mayMount {
				r, dirs = noexecRig(t, unix.MS_NOEXEC)
			} else {
				r, dirs = noexecRig(t, 0)
				withoutMounting(t, func() {
					if dir, err := r.record.MakeExecutableDir(); filepath.Dir(dir) != dirs[1] {
						t.Errorf("MakeExecutableDir() = %q, %v, want a directory in %s", dir, err, dirs[1])
					}
				})
			}
			if e := r.waitEnd(r.start(p)); e.Output != "ran" {
				t.Errorf("got %+v", e)
			}
			r.Close()
			for _, dir := range dirs {
				if left, _ := os.ReadDir(dir); len(left) > 0 {
					t.Errorf("the node has left %v in %s", left, dir)
				}
			}
		})
	}
}

func TestOwnFileRunsDespiteNoexecInAPIDNamespace(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	machine.NeedPIDNamespace(t)
	r, _ := noexecRig(t, unix.MS_NOEXEC, func(c *Config) { c.Isolation = PIDNamespace })
	r.waitEnd(r.shell("exit 1")) // the guardian now has its mount namespace
	if e := r.waitEnd(r.start(Program{Command: sup.FilesDir + "/run", Files: ownScript})); e.Output != "ran" {
		t.Errorf("got %+v", e)
	}
}

func TestPreflightNamesNoexec(t *testing.T) {
	r, _ := noexecRig(t, unix.MS_NOEXEC)
	const file = sup.FilesDir + "/run"
	for _, c := range []struct {
		program Program
		refused bool
	}{
		{Program{Command: file}, true},
		{Program{Command: "run", Env: map[string]string{"PATH": "/bin:" + sup.FilesDir}}, true},
		{Program{Command: "/bin/true", Ready: &sup.Ready{Command: []string{file}}}, true},
		{Program{Command: "/bin/sh", Args: []string{file}, Dir: sup.FilesDir}, false},
	} {
		c.program.Files = ownScript
		withoutMounting(t, func() {
			if err := r.startable(sup.Args(c.program)); strings.Contains(fmt.Sprint(err), "noexec") != c.refused {
				t.Errorf("the preflight check of %+v returned %v, want a refusal: %t", c.program, err, c.refused)
			}
		})
	}
}
