package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// lockRetry is the interval between attempts to take the lock.
const lockRetry = 5 * time.Millisecond

// Lock is an exclusive lock on the guardian's lock file. [Start] passes it to the guardian, which
// holds it until all its commands are dead. Acquiring it therefore proves that the previous
// guardian is gone (P1).
type Lock struct {
	path string
	file *os.File // nil while the guardian alone holds it
}

// Acquire creates and locks the file at path, waiting up to wait for a previous guardian to exit.
// On timeout the error names the holder.
func Acquire(ctx context.Context, path string, wait time.Duration) (*Lock, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, fmt.Errorf("guardian lock: %w", err)
	}
	l := &Lock{path: path}
	if err := l.acquire(ctx, wait); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *Lock) acquire(ctx context.Context, wait time.Duration) error {
	file, err := os.OpenFile(l.path, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return fmt.Errorf("guardian lock: %w", err)
	}
	for began := time.Now(); ; time.Sleep(lockRetry) {
		err = unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			l.file = file
			return nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Since(began) > wait || ctx.Err() != nil {
			wait = min(wait, time.Since(began).Round(time.Millisecond)) // the error reports the actual wait
			break
		}
	}
	defer file.Close()
	if !errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("guardian lock: flock %s: %w", l.path, err)
	}
	return fmt.Errorf("%s is still locked after %v by %s: either another supnode is using this data directory, "+
		"or commands from a previous run cannot be killed; find them with ps -ef, stop them and retry", l.path, wait, holder(file))
}

// holder describes the process whose PID is in the lock file.
func holder(file *os.File) string {
	text := make([]byte, 32)
	n, _ := file.ReadAt(text, 0)
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text[:n]))); err == nil {
		return fmt.Sprintf("process %d (%s)", pid, wire.ProcessName)
	}
	return "another process"
}

// writePID records the holder for error messages.
func (l *Lock) writePID(pid int) {
	if l.file.Truncate(0) == nil {
		_, _ = l.file.WriteAt([]byte(strconv.Itoa(pid)+"\n"), 0)
	}
}

// Release closes this process's descriptor. A guardian that inherited the lock keeps it.
func (l *Lock) Release() {
	if l.file != nil {
		l.file.Close()
		l.file = nil
	}
}
