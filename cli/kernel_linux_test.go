package cli_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/kernel"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// serverCommand returns the command that starts a cluster of one through a wrapper. The caller's own thread
// can start it, which the harness does not allow.
func serverCommand(t *testing.T, isolation string, wrapper ...string) (*exec.Cmd, *server) {
	s := &server{t, machine.Addr(), t.TempDir()}
	file := filepath.Join(s.dir, "n1.yaml")
	config := fmt.Sprintf(`node: {name: n1, data_dir: data}
cluster: {lease_ttl: 10s, servers: [{name: n1, addr: %q}]}
admin: {listen: %q}
exec: {enabled: true, allow: [/bin/sh], uploads: uploads, isolation: %s}
`, machine.Addr(), s.admin, isolation)
	expect.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 2*await.Timeout)
	t.Cleanup(cancel)
	words := append(wrapper, os.Args[0], "start", "--config", file)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append(os.Environ(), asSupnode+"=1")
	return cmd, s
}

// expectWorkingNode checks that a node becomes ready, runs a command with a file, and keeps its output.
func expectWorkingNode(t *testing.T, wrapper ...string) {
	cmd, s := serverCommand(t, "group", wrapper...)
	cmd.Stderr = t.Output()
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	await.True(t, "the node is ready", func() bool {
		response, err := http.Get("http://" + s.admin + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
	s.run(0, "run", "job", "--wait", "--files", "motd=content:hello", "--", "/bin/sh", "-c", "cat ${FILES_DIR}/motd; echo")
	if out := s.run(0, "logs", "job/main"); !strings.Contains(out, "hello") {
		t.Errorf("the command's log is %q", out)
	}
}

func TestNodeRunsWithoutOptionalSystemCalls(t *testing.T) {
	t.Parallel()
	kernel.FailCalls(t, unix.ENOSYS,
		unix.SYS_STATFS, unix.SYS_FSTATFS, unix.SYS_STATX, unix.SYS_NAME_TO_HANDLE_AT, unix.SYS_GETXATTR, unix.SYS_SYNCFS,
		unix.SYS_SYSINFO, unix.SYS_GETRUSAGE, unix.SYS_SCHED_GETATTR, unix.SYS_SCHED_SETATTR, unix.SYS_SETPRIORITY,
		unix.SYS_PIDFD_OPEN, unix.SYS_CLONE3, unix.SYS_CLOSE_RANGE, unix.SYS_PTRACE, unix.SYS_MEMFD_CREATE)
	expectWorkingNode(t)
}

func TestNodeRunsWithoutTheHostsDiagnostics(t *testing.T) {
	t.Parallel()
	// subset=pid leaves only the directories of processes.
	const hide = `mount -t tmpfs none /sys && mount -t tmpfs none /run && mount -t proc -o subset=pid proc /proc && exec "$@"`
	wrapper := []string{"unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", hide, "sh"}
	machine.NeedCommand(t, "CAP_SYS_ADMIN and Linux 5.8", wrapper[0], append(wrapper[1:], "true")...)
	expectWorkingNode(t, wrapper...)
}

func TestMissingMandatorySystemCallIsNamed(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]uint32{
		"timerfd_create": unix.SYS_TIMERFD_CREATE, "flock": unix.SYS_FLOCK, "prctl": unix.SYS_PRCTL, "socketpair": unix.SYS_SOCKETPAIR,
	} {
		t.Run("", func(t *testing.T) { // the test's name appears in paths
			cmd, _ := serverCommand(t, "group")
			kernel.FailCalls(t, unix.ENOSYS, call)
			if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), name) {
				t.Errorf("without %s: %v\n%s", name, err, out)
			}
		})
	}
}

func TestPIDNamespaceNamesItsCapability(t *testing.T) {
	t.Parallel()
	machine.NeedPIDNamespace(t)
	wrapper := []string{"setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"}
	machine.NeedCommand(t, "CAP_SETPCAP", wrapper[0], append(wrapper[1:], "true")...)
	cmd, _ := serverCommand(t, "pid_namespace", wrapper...)
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "CAP_SYS_ADMIN") {
		t.Errorf("%v\n%s", err, out)
	}
}
