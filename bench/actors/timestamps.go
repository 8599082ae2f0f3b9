package actors

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"unsafe"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"golang.org/x/sys/unix"
)

// Servers is the number of servers.
const Servers = 3

// slot holds the timestamps of one child. Each field has one writer at a time.
type slot struct {
	start       [Servers]int64 // latest init on each node
	stop        int64          // latest stop request
	crash       int64          // latest crash
	touched     [Servers]int64 // latest touch message on each node
	checkpoints int64          // how many checkpoints it has made
}

// timestamps is a file of slots that all processes map.
type timestamps struct {
	slots  []slot
	memory []byte
}

// openTimestamps maps a file of size slots, creating it if necessary.
func openTimestamps(path string, size int) (*timestamps, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	bytes := size * int(unsafe.Sizeof(slot{}))
	if err := f.Truncate(int64(bytes)); err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(int(f.Fd()), 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	return &timestamps{slots: unsafe.Slice((*slot)(unsafe.Pointer(&memory[0])), size), memory: memory}, nil
}

func (b *timestamps) close() error {
	if b.memory == nil {
		return errors.New("the timestamp file is already closed")
	}
	memory := b.memory
	b.slots, b.memory = nil, nil
	return unix.Munmap(memory)
}

// now writes the time into a field.
func now(field *int64) { atomic.StoreInt64(field, int64(history.Now())) }

// start records where and when a child started.
type start struct {
	Node  int // 0 is n1; -1: it has none yet
	Start history.Instant
}

// lastStart returns the latest start of the child in slot i.
func (b *timestamps) lastStart(i int) start { return b.before(i, math.MaxInt64) }

// before returns the latest start before end that has not been overwritten.
func (b *timestamps) before(i int, end history.Instant) (l start) {
	l.Node = -1
	for n := range Servers {
		if at := history.Instant(atomic.LoadInt64(&b.slots[i].start[n])); at > l.Start && at < end {
			l = start{n, at}
		}
	}
	return l
}

func (b *timestamps) stopped(i int) history.Instant {
	return history.Instant(atomic.LoadInt64(&b.slots[i].stop))
}
func (b *timestamps) crashed(i int) history.Instant {
	return history.Instant(atomic.LoadInt64(&b.slots[i].crash))
}

func (b *timestamps) touched(i, node int) history.Instant {
	return history.Instant(atomic.LoadInt64(&b.slots[i].touched[node]))
}
