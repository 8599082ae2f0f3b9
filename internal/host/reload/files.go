package reload

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
)

// Interval is the polling interval. Unlike file notifications, polling works through symbolic
// links, renamed directories and network file systems. A process that simulates thousands of nodes raises it.
var Interval = time.Second

// Files is a group of files that are reloaded together.
type Files struct {
	Name  string   // config field, used in log messages
	Paths []string // files to poll
	// Read loads and applies the files. On error it must change nothing.
	Read func() error
	// Certificates optionally returns the certificates in use, for expiry warnings.
	Certificates func() []Certificate
	Log          hclog.Logger

	mu    sync.Mutex // held during a poll; guards the fields below
	seen  [sha256.Size]byte
	wrong bool // the last reload failed
	told  bool // the failure has been logged
	due   notices

	failure atomic.Pointer[error] // see Err
}

// Open reads the files for the first time.
func (f *Files) Open() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = digest(f.Paths)
	return f.Read()
}

// Run polls the files until ctx is done.
func (f *Files) Run(ctx context.Context) {
	f.warnExpiry(time.Now())
	for range poll.Tick(ctx, Interval) {
		f.poll(false)
		if f.Err() == nil {
			health.Report(ctx, "reload "+f.Name, nil)
		} else { // the error may quote the file
			health.Report(ctx, "reload "+f.Name, errors.New("it is unreadable or invalid, so its previous contents are still in use"))
		}
		f.warnExpiry(time.Now())
	}
}

// Look checks the files now and logs any error, even if it was logged before.
func (f *Files) Look() { f.poll(true) }

// Err returns the reason why the previous contents of the files are still in use, or nil.
func (f *Files) Err() error {
	if err := f.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *Files) poll(asked bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := digest(f.Paths)
	changed := now != f.seen
	if !changed && !f.wrong {
		return
	}
	f.seen = now
	f.told = f.told && !changed
	if err := f.Read(); err != nil {
		// A file may be partly written, so log only if the error persists until the next poll.
		if asked || !changed && !f.told {
			f.told = true
			f.failure.Store(&err)
			f.Log.Error(f.Name+" could not be reloaded; keeping the previous contents", "error", err)
		}
		f.wrong = true
		return
	}
	f.wrong, f.told = false, false
	f.failure.Store(nil)
	f.Log.Info(f.Name + " reloaded")
}

// warnExpiry logs expiry warnings that are due.
func (f *Files) warnExpiry(now time.Time) {
	if f.Certificates == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, text := range f.due.next(f.Certificates(), now) {
		f.Log.Warn(text)
	}
}

// digest hashes the files. It skips pipes and other special files, which can be read only once.
func digest(paths []string) (sum [sha256.Size]byte) {
	h := sha256.New()
	for _, p := range paths {
		if info, err := os.Stat(p); err == nil && !info.Mode().IsRegular() {
			continue
		}
		b, err := os.ReadFile(p)
		if err != nil {
			b = []byte(err.Error())
		}
		fmt.Fprintf(h, "%d ", len(b))
		h.Write(b)
	}
	h.Sum(sum[:0])
	return sum
}
