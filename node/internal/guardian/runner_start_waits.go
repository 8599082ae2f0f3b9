//go:build linux

package guardian

import (
	"maps"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// waitSampleInterval is the time between two samples of the commands that are starting.
const waitSampleInterval = time.Second

// startWaits holds the starts whose waits for a processor or a disk are being measured (S14b).
type startWaits struct {
	samples map[*task]proc.Activity // the latest of each; guarded by Runner.mu
	added   chan struct{}
}

// measureWaits begins to measure a start that has a limit, unless it does so already.
func (r *Runner) measureWaits(t *task) {
	if t.start.deadline == 0 || !t.starting() || t.launching() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, measured := r.startWaits.samples[t]; !measured {
		r.startWaits.samples[t] = proc.Activity{At: time.Now()}
		poll.Notify(r.startWaits.added)
	}
}

func (r *Runner) stopMeasuringWaits(t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.startWaits.samples, t)
}

// waitedSoFar returns the waits of a start in ns. While the sampling itself is held up by a disk or a lack of
// processors, the start is assumed to wait too.
func (r *Runner) waitedSoFar(t *task) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	waited := t.start.waited.Load()
	if sample, measured := r.startWaits.samples[t]; measured && time.Since(sample.At) > 2*waitSampleInterval {
		waited += int64(time.Since(sample.At))
	}
	return waited
}

// watchStarts samples the measured starts for as long as there are any. It does not run in the event loop, because
// a read of /proc can wait for a disk.
func (r *Runner) watchStarts() {
	var due <-chan time.Time // nil while nothing is measured
	for {
		select {
		case <-r.quit:
			return
		case <-r.startWaits.added:
			if due == nil {
				due = time.After(waitSampleInterval)
			}
		case <-due:
			due = nil
			if r.sampleStarts() > 0 {
				due = time.After(waitSampleInterval)
			}
		}
	}
}

// sampleStarts adds to the waits of all measured starts, and returns their number.
func (r *Runner) sampleStarts() int {
	r.mu.Lock()
	g, previous := r.guardian, maps.Clone(r.startWaits.samples)
	r.mu.Unlock()
	if g == nil || len(previous) == 0 {
		return len(previous)
	}
	roots := map[*task][]int{}
	for _, root := range proc.Children(g.process.Pid) {
		t := r.rootOwner(g, root)
		if _, measured := previous[t]; measured && mark.ReadCommand(root, g.lockLimit)&mark.Probe == 0 {
			roots[t] = append(roots[t], root)
		}
	}
	for t, before := range previous {
		sample := proc.ReadActivity(roots[t])
		r.mu.Lock()
		if _, measured := r.startWaits.samples[t]; measured {
			r.startWaits.samples[t] = sample
			t.start.waited.Add(int64(sample.WaitedSince(before)))
		}
		r.mu.Unlock()
	}
	return len(previous)
}
