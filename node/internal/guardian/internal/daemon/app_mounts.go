//go:build linux

package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// enterMounts gives the children that a forkThread forks the mounts of an app's command, until restore is called. The
// caller must do so after an error too.
//
// They also see no processes of other users, and so not their arguments. A unit that runs containers cannot have
// ProtectProc, because Podman needs the host's mounts. Like ProtectProc, this does nothing where the kernel or a
// sandbox does not permit it.
func (w *reaper) enterMounts(s *wire.Spawn) (restore func(), err error) {
	if s.User == nil || !account.IsPoolID(s.User.UID) || s.Mounts == nil && w.procHidesOthers {
		return func() {}, nil
	}
	restore, err = unshareMounts()
	if err == nil && !w.procHidesOthers {
		// Kernels before 5.8, which would apply hidepid to every /proc, do not know this value.
		_ = unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "hidepid=invisible")
	}
	m := s.Mounts
	switch {
	case m == nil:
		return restore, nil
	case err != nil:
		return restore, err
	case m.Passwd != "":
		err = errors.Join(bind(m.Passwd, passwdFile), bind(m.Group, groupFile))
		if errors.Is(err, unix.ENOENT) { // someone has deleted the copies, which must not fail a probe
			err = nil
		}
	}
	return restore, cmp.Or(err, apptmp.Mount(m.Temp, s.User.UID))
}

// CheckMounts returns an error unless the guardian will be able to make wire.Mounts.
func CheckMounts() error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, because the thread no longer shares its working directory
		restore, err := unshareMounts()
		if err == nil {
			err = bind(passwdFile, passwdFile)
		}
		restore()
		result <- err
	}()
	return <-result
}

func bind(source, target string) error {
	return os.NewSyscallError("mount "+target, unix.Mount(source, target, "", unix.MS_BIND, ""))
}

// unshareMounts moves the calling thread into a new mount namespace until restore is called.
func unshareMounts() (restore func(), err error) {
	origin, failed := saveMounts()
	if failed != nil {
		return origin.close, fmt.Errorf("enter a mount namespace: %w", failed)
	}
	restore = func() {
		_ = origin.enter() // it has just worked
		origin.close()
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return restore, os.NewSyscallError("unshare", err)
	}
	// The command still gets the host's later mounts, but its own must not reach the host.
	return restore, os.NewSyscallError("mount", unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""))
}

// mounts has descriptors of a thread's view of the file system. Each is -1 if it could not be opened.
type mounts struct{ namespace, root, dir int }

// saveMounts returns the view of the calling thread, and an error unless the thread could return to it. The caller
// must close the result in either case.
func saveMounts() (mounts, error) {
	var failed error
	open := func(path string, flags int) int {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0)
		failed = errors.Join(failed, err)
		return fd
	}
	m := mounts{open("/proc/thread-self/ns/mnt", unix.O_RDONLY), open("/", unix.O_PATH), open(".", unix.O_PATH)}
	failed = errors.Join(failed, unix.Unshare(unix.CLONE_FS)) // setns refuses a thread that shares its root
	if failed != nil {
		return m, failed
	}
	return m, m.enter()
}

// enter also restores the root and the working directory, because setns resets both.
func (m mounts) enter() error {
	if err := unix.Setns(m.namespace, unix.CLONE_NEWNS); err != nil {
		return err
	}
	return errors.Join(unix.Fchdir(m.root), unix.Chroot("."), unix.Fchdir(m.dir))
}

func (m mounts) close() {
	for _, fd := range []int{m.namespace, m.root, m.dir} {
		if fd >= 0 {
			unix.Close(fd)
		}
	}
}
