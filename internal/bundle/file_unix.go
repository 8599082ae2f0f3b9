//go:build unix

package bundle

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func isExecutable(path string) bool { return unix.Access(path, unix.X_OK) == nil }

func setModified(f *os.File, t time.Time) error {
	at := unix.NsecToTimeval(t.UnixNano())
	return unix.Futimes(int(f.Fd()), []unix.Timeval{at, at})
}
