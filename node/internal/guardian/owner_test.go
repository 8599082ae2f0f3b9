//go:build linux

package guardian

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

// perl starts p as a Perl script in which notify(MESSAGE) calls sd_notify.
func (r *rig) perl(p Program, script string, change ...func(*agent.Spawn)) agent.Spawn {
	if _, err := exec.LookPath("perl"); err != nil {
		r.t.Skip("perl is not installed")
	}
	p.Command, p.Args = "perl", []string{"-e", `use Socket; use POSIX; $to = $ENV{NOTIFY_SOCKET};
		sub notify { socket N, AF_UNIX, SOCK_DGRAM, 0; send(N, shift, 0, pack("S", AF_UNIX) . $to) or die $! }
		` + script}
	r.index++
	s := spawnOf(r.session, fmt.Sprint("c", r.index), r.index, p)
	for _, f := range change {
		f(&s)
	}
	r.Spawn(s)
	return s
}

// A daemon can use its command's child socket, survives other commands and dies with its own.
func TestDaemonBelongsToItsCommand(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	daemons := map[string]string{
		"sets its title":    `$0 = "daemon"`,
		"drops privileges":  `$0 = "daemon"; setuid(65534)`,
		"changes its slack": `$0 = "daemon"; open T, ">/proc/self/timerslack_ns"; print T 1; close T`,
	}
	if _, err := os.ReadFile(proc.Path(os.Getppid(), "timerslack_ns")); err == nil {
		daemons["resets its limits, like su"] = `system "prlimit --pid $$ --locks=1000"; $0 = "daemon"`
	}
	r := newRig(t, func(c *Config) {
		c.Door = func(l net.Listener, _ sup.Key, _ sup.Incarnation) {
			if conn, err := l.Accept(); err == nil {
				fmt.Fprintln(conn, "accepted")
				conn.Close()
			}
		}
	})
	for name, setup := range daemons {
		older := r.shell("exec sleep 1000")
		r.waitStarted(older)
		file := filepath.Join(t.TempDir(), "pid")
		own := r.perl(Program{}, `open F, ">", "`+file+`"; $path = $ENV{SUPNODE_CHILD_SOCKET}; $guardian = getppid;
			sleep if fork; exit if fork; setsid; `+setup+`;
			select undef, undef, undef, 0.001 until getppid == $guardian;
			socket S, AF_UNIX, SOCK_STREAM, 0; connect S, pack_sockaddr_un($path); print F $$ if <S>; close F; sleep`)
		var pid int
		await.Nil(t, "a daemon that "+name+" uses the child socket", func() error {
			text, _ := os.ReadFile(file)
			_, err := fmt.Sscan(string(text), &pid)
			return err
		})
		for _, s := range []agent.Spawn{older, own} {
			r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
			if r.waitEnd(s); alive(pid) != (s.Key == older.Key) {
				t.Errorf("daemon of %s that %s: alive = %v after %s exited", own.Key, name, alive(pid), s.Key)
			}
		}
	}
}

// CLONE_PARENT makes a child of the guardian that is neither a main process nor an orphan.
func TestSiblingDiesWithItsCommand(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, file := newRig(t), filepath.Join(t.TempDir(), "pid")
	s := r.perl(Program{}, fmt.Sprintf(`sleep if syscall %d, %d, 0, 0, 0, 0;
		setsid; open F, ">", %q; print F syscall %d; close F; sleep`,
		unix.SYS_CLONE, unix.CLONE_PARENT|int(unix.SIGCHLD), file, unix.SYS_GETPID))
	var pid int
	await.Nil(t, "the sibling leaves the process group", func() error {
		text, _ := os.ReadFile(file)
		_, err := fmt.Sscan(string(text), &pid)
		return err
	})
	r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
	if r.waitEnd(s); alive(pid) {
		t.Error("the sibling outlived its command")
	}
}
