package kernel

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Synced lists the files and directories that were synced, oldest first.
type Synced []syncedFile

type syncedFile struct {
	info    os.FileInfo
	content []byte
}

// Content returns what a power cut would leave of a file: its content at its last sync. The content of
// a directory is empty. ok is false if the file was never synced.
func (s Synced) Content(path string) (content []byte, ok bool) {
	info, err := os.Stat(path)
	for _, f := range slices.Backward(s) {
		if err == nil && os.SameFile(f.info, info) {
			return f.content, true
		}
	}
	return nil, false
}

// RecordSyncs runs work on a thread of its own, and records that thread's calls of fsync, fdatasync and syncfs
// in place of executing them. A syncfs covers only the tree of the directory that it is given.
// It does not see the goroutines that work starts.
func RecordSyncs(t *testing.T, work func() error) (synced Synced) {
	t.Helper()
	var listener int
	filtered, done := make(chan error), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread and its filter end with the goroutine
		var err error
		listener, err = interceptSyncs()
		filtered <- err
		if err == nil {
			done <- work()
		}
	}()
	if err := <-filtered; err != nil {
		t.Skipf("needs seccomp user notifications: %v", err)
	}
	defer unix.Close(listener)
	for len(done) == 0 {
		const pollMilliseconds = 5
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, pollMilliseconds); err != nil || ready[0].Revents&unix.POLLIN == 0 {
			continue
		}
		files, err := answerSync(listener)
		switch {
		case err == nil:
			synced = append(synced, files...)
		case err != unix.ENOENT && err != unix.EINTR: // after a signal, the thread repeats its call
			t.Fatal(err)
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return synced
}

// interceptSyncs makes the syncs of the calling thread wait for an answer on the returned descriptor.
func interceptSyncs() (listener int, err error) {
	return filterCalls(unix.SECCOMP_RET_USER_NOTIF, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		unix.SYS_SYNCFS, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
}

// answerSync reads the files of a waiting sync, and lets the call succeed.
func answerSync(listener int) (files Synced, err error) {
	var call struct { // struct seccomp_notif
		id     uint64
		_      [8]byte
		number int32
		_      [12]byte
		args   [6]uint64
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call))); errno != 0 {
		return nil, errno
	}
	path := fmt.Sprint("/proc/self/fd/", call.args[0])
	record := func(path string, _ fs.DirEntry, err error) error {
		var f syncedFile
		if err == nil {
			f.info, err = os.Stat(path)
		}
		if err == nil && f.info.Mode().IsRegular() {
			f.content, err = os.ReadFile(path)
		}
		files = append(files, f)
		return err
	}
	if call.number == unix.SYS_SYNCFS {
		err = filepath.WalkDir(path+"/", record)
	} else {
		err = record(path, nil, nil)
	}
	answer := [3]uint64{call.id} // struct seccomp_notif_resp
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&answer))); errno != 0 {
		return nil, errno
	}
	return files, err
}
