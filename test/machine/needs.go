package machine

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// These functions try what a test needs. The user ID proves nothing, because root in a container lacks
// most capabilities.

// NeedPrograms skips the test unless all the programs are installed.
func NeedPrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("needs the program %s", name)
		}
	}
}

// NeedCommand skips the test unless a command succeeds. what names the feature or privilege that it proves.
func NeedCommand(t testing.TB, what, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Skipf("needs %s: %s: %v: %s", what, name, err, out)
	}
}

// NeedFile skips the test unless it can read a file, such as one in /proc.
func NeedFile(t testing.TB, path string) {
	t.Helper()
	if _, err := os.ReadFile(path); err != nil {
		t.Skipf("needs %s: %v", path, err)
	}
}

// NeedPIDNamespace skips the test unless it can create a PID namespace with its own /proc.
func NeedPIDNamespace(t testing.TB) {
	t.Helper()
	NeedCommand(t, "CAP_SYS_ADMIN for a PID namespace", "unshare", "--pid", "--fork", "--mount-proc", "true")
}

// NeedOtherUsers skips the test unless CanUseOtherUsers.
func NeedOtherUsers(t testing.TB) {
	t.Helper()
	if err := tryOtherUser(); err != nil {
		t.Skipf("needs root with CAP_CHOWN, CAP_FOWNER, CAP_DAC_OVERRIDE, CAP_SETUID, CAP_SETGID and CAP_KILL: %v", err)
	}
}

// CanUseOtherUsers reports whether this process can manage the files and processes of other users.
func CanUseOtherUsers() bool { return tryOtherUser() == nil }

var tryOtherUser = sync.OnceValue(func() error {
	const nobody = 65534
	cmd := exec.Command("/bin/sh", "-c", ":")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := errors.Join(syscall.Kill(cmd.Process.Pid, 0), cmd.Wait()); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "supnode-probe-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return errors.Join(os.Chown(dir, nobody, nobody), os.Chmod(dir, 0o700), os.Mkdir(dir+"/entry", 0o700))
})
