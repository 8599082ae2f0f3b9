package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"golang.org/x/sys/unix"
)

// pollInterval bounds a wait in case the kernel drops an event.
const pollInterval = 250 * time.Millisecond

// journals watches a directory of journals with inotify, so that waiting uses no CPU.
type journals struct {
	*journal.Reader
	dir    string
	events *os.File
}

// watch creates dir and watches it.
func watch(dir string) (*journals, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("inotify: %w", err)
	}
	j := &journals{Reader: journal.NewReader(dir), dir: dir, events: os.NewFile(uintptr(fd), "inotify")}
	if _, err := unix.InotifyAddWatch(fd, dir, unix.IN_MODIFY); err != nil {
		return nil, errors.Join(fmt.Errorf("watch %s: %w", dir, err), j.close())
	}
	return j, nil
}

func (j *journals) close() error { return j.events.Close() }

// drain discards pending events.
func (j *journals) drain() error {
	_, err := j.wait(math.MaxInt, time.Millisecond)
	return err
}

// wait returns after n events, or when none has arrived for quiet.
func (j *journals) wait(n int, quiet time.Duration) (seen int, err error) {
	buffer := make([]byte, 16<<10)
	for seen < n {
		if err := j.events.SetReadDeadline(time.Now().Add(quiet)); err != nil {
			return seen, err
		}
		got, err := j.events.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return seen, nil
		}
		if err != nil {
			return seen, fmt.Errorf("watch %s: %w", j.dir, err)
		}
		seen += count(buffer[:got])
	}
	return seen, nil
}

// count returns the number of inotify events in b.
func count(b []byte) (n int) {
	for len(b) >= unix.SizeofInotifyEvent {
		name := int(binary.NativeEndian.Uint32(b[unix.SizeofInotifyEvent-4:])) // its length is the last field
		b = b[min(unix.SizeofInotifyEvent+name, len(b)):]
		n++
	}
	return n
}

// until returns the recorded incarnations once ok accepts them. It first waits for n events, so
// that reading does not disturb the measurement.
func (j *journals) until(n int, limit time.Duration, ok func([]history.Life) error) ([]history.Life, error) {
	for end := time.Now().Add(limit); ; n = 1 {
		if _, err := j.wait(n, pollInterval); err != nil {
			return nil, err
		}
		lives, err := j.Lives()
		if err != nil {
			return nil, err
		}
		why := ok(lives)
		if why == nil {
			return lives, nil
		}
		if time.Now().After(end) {
			return lives, fmt.Errorf("gave up after %v: %w", limit, why)
		}
	}
}
