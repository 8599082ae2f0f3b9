package app

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

// commandTimeout limits a command, and the attempts to repeat it.
const commandTimeout = 8 * time.Minute

// A world is the state of a run inside its sandbox.
type world struct {
	order
	ctx       context.Context
	abort     context.CancelCauseFunc
	began     time.Time
	observers sync.WaitGroup // they end with ctx

	// These are constant after the setup.
	hosts    []*host
	manifest manifest
	roots    *x509.CertPool // of the site's certificate
	api      *http.Client
	token    string

	// The operator does one thing at a time, and owns these.
	image         string // of the web app in the last good deploy
	passwords     int
	lastBackup    judge.Time  // when the operator last asked for a backup and got it
	failedRollout *judge.Span // of the last apply or rollback, if it failed

	computing computingStarts

	mu      sync.Mutex
	history judge.History
	sampled judge.Time // history.Busy is complete up to this time
}

func (w *world) now() judge.Time { return time.Since(w.began) }

// record gives f the history and the current time, so that all entries are in order.
func (w *world) record(f func(h *judge.History, now judge.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.history, w.now())
}

// event records the call of f. An event that the end of the run interrupts stays open.
func (w *world) event(kind judge.Kind, name string, f func() error) error {
	var i int
	w.record(func(h *judge.History, now judge.Time) {
		i, h.Events = len(h.Events), append(h.Events, judge.Event{Span: judge.Span{Start: now}, Kind: kind, Name: name})
	})
	w.print("%-8s %s", kind, name)
	err := f()
	if w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	w.record(func(h *judge.History, now judge.Time) { h.Events[i].End, h.Events[i].Error = now, errorText(err) })
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
		w.print("%-8s %s", "failed", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return err
}

func (w *world) print(format string, args ...any) {
	fmt.Printf("%7v  %s\n", w.now().Round(time.Second), fmt.Sprintf(format, args...))
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// sleep returns false if the run ends first.
func (w *world) sleep(d time.Duration) bool {
	select {
	case <-w.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// retry calls f until it succeeds or commandTimeout has passed.
func (w *world) retry(f func() error) error { return w.retryFor(commandTimeout, f) }

func (w *world) retryFor(limit time.Duration, f func() error) error {
	for start := w.now(); ; {
		err := f()
		waited := w.now() - start
		if err == nil || waited > limit || !w.sleep(250*time.Millisecond+min(waited/10, 5*time.Second)) {
			return err
		}
	}
}

// observe calls f with pauses until the run ends.
func (w *world) observe(pause time.Duration, f func()) {
	w.observers.Go(func() {
		for w.sleep(pause) {
			f()
		}
	})
}

// operate runs a command of the operator, and logs it with its output.
func (w *world) operate(format string, args ...any) error {
	script, start := fmt.Sprintf(format, args...), w.now()
	out, err := shell(w.ctx, script)
	if log, failed := openLog("operator"); failed == nil {
		defer log.Close()
		fmt.Fprintf(log, "%s (%v) $ %s\n%s\n\n", w.began.Add(start).Format(time.TimeOnly), start.Round(time.Second), script, out)
	}
	return err
}

// insist repeats a command that the operator cannot leave undone.
func (w *world) insist(format string, args ...any) error {
	return w.retry(func() error { return w.operate(format, args...) })
}
