//go:build linux

package guardian

import (
	"fmt"
	"os"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/daemon"
	"github.com/supnode/supnode/test/machine"
)

// Podman needs the host's mounts, so the unit of a host with containers cannot hide the processes of other apps.
func TestAppSeesNoCommandLinesOfOthers(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	machine.NeedOtherUsers(t)
	machine.NeedCommand(t, "CAP_SYS_ADMIN and Linux 5.8", "unshare", "--mount", "mount", "-t", "proc", "-o", "hidepid=invisible", "proc", "/proc")
	bin := t.TempDir()
	for name, script := range map[string]string{
		"getent": `case $3 in app) echo app:x:60801:60801::/:;; *) exit 2; esac`,
		"id":     "echo 60801",
	} {
		if err := os.WriteFile(bin+"/"+name, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	r := newRig(t, func(c *Config) { c.Users = Users{"app", "root"} })
	run := func(user, script string) string {
		return r.waitEnd(r.start(Program{Command: "/bin/sh", Args: []string{"-c", script + "; exit 1"}, User: user})).Output
	}

	look := fmt.Sprintf("for p in %d $$; do test -e /proc/$p/cmdline && printf 'seen ' || printf 'hidden '; done; echo .", os.Getpid())
	for range daemon.ForkThreads {
		if got, want := run("app", look), "hidden seen ."; got != want {
			t.Fatalf("an app finds another user's process and its own %q, want %q", got, want)
		}
	}
	host := must(os.Readlink("/proc/self/ns/mnt"))
	for range daemon.ForkThreads {
		if got := run("root", "readlink /proc/self/ns/mnt"); got != host {
			t.Fatalf("a later command of root, as Podman is, has the mounts %q, want those of the host, %q", got, host)
		}
	}
}
