//go:build linux

package guardian

import (
	"slices"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxFailedRuns is the number of commands whose last failure is remembered.
const maxFailedRuns = 128

// failedRuns holds masked excerpts of output, which are too long for the replicated state. The log cannot
// serve instead, because only the run itself had the secrets that must be masked.
type failedRuns struct {
	mu   sync.Mutex
	runs []failedRun // oldest first, and one for each command
}

type failedRun struct {
	key     sup.Key
	ended   time.Time
	excerpt string
}

// record replaces the last failure of a command. tail is nil if there is no output to show.
func (f *failedRuns) record(k sup.Key, tail *outputTail) {
	run := failedRun{key: k, ended: time.Now()}
	if tail != nil {
		run.excerpt = tail.excerpt()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.runs = slices.DeleteFunc(f.runs, func(earlier failedRun) bool { return earlier.key == k })
	if len(f.runs) == maxFailedRuns {
		f.runs = slices.Delete(f.runs, 0, 1)
	}
	f.runs = append(f.runs, run)
}

func (f *failedRuns) find(k sup.Key, within time.Duration) (excerpt string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, run := range f.runs {
		if run.key == k && time.Since(run.ended) <= within {
			return run.excerpt
		}
	}
	return ""
}
