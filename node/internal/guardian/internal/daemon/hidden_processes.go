//go:build linux

package daemon

import (
	"errors"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// procHidesOthers reports whether /proc already shows each user only its own processes, as with ProtectProc.
func procHidesOthers() (hides bool) {
	mounts, _ := procfs.GetMounts() // without them, hiding the processes again does no harm
	for _, m := range mounts {
		if m.MountPoint == "/proc" { // the last one covers the others
			_, hides = m.SuperOptions["hidepid"]
		}
	}
	return hides
}

// hideProcesses keeps the children that a forkThread forks from seeing the processes of other users, and so their
// arguments, until restore is called. A unit that runs containers cannot have ProtectProc, because Podman needs the
// host's mounts. Like ProtectProc, it does nothing where the kernel or a sandbox does not permit it.
func hideProcesses() (restore func()) {
	origin, err := saveMounts()
	restore = func() {
		if err == nil {
			_ = origin.enter() // it has just worked
		}
		origin.close()
	}
	if err != nil || unix.Unshare(unix.CLONE_NEWNS) != nil {
		return restore
	}
	// The command still gets the host's later mounts, but the new /proc must not reach the host.
	if unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "") == nil {
		// Kernels before 5.8, which would apply hidepid to every /proc, do not know this value.
		_ = unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "hidepid=invisible")
	}
	return restore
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
