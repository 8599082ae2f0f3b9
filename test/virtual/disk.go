package virtual

import (
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
)

// Disk is a Raft log database in memory. As in bbolt, writes are atomic and take turns, and reads do not
// wait for them. Snapshots remain files.
type Disk struct {
	delay   func() time.Duration
	turn    chan struct{} // held during a write
	crashed chan struct{}

	mu      sync.Mutex // guards the fields below
	entries map[uint64]raft.Log
	values  map[string][]byte
	numbers map[string]uint64
}

// NewDisk returns an empty database. delay returns the duration of one write, and may block.
func NewDisk(delay func() time.Duration) *Disk {
	return &Disk{
		delay: delay, turn: make(chan struct{}, 1), crashed: make(chan struct{}),
		entries: map[uint64]raft.Log{}, values: map[string][]byte{}, numbers: map[string]uint64{},
	}
}

// Replace is a store.Options.Wrap that uses d in place of the file.
func (d *Disk) Replace(file store.Log) store.Log {
	file.Close()
	return d
}

// Crash returns the database that the next process finds. A write that is in progress is lost during
// the first half of its duration. The crashed process keeps d, without delays, so that it can shut down.
func (d *Disk) Crash() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.crashed)
	next := NewDisk(d.delay)
	next.entries, next.values, next.numbers = maps.Clone(d.entries), maps.Clone(d.values), maps.Clone(d.numbers)
	return next
}

func (d *Disk) write(change func()) error {
	d.turn <- struct{}{}
	defer func() { <-d.turn }()
	half := d.delay() / 2
	d.sleep(half)
	d.mu.Lock()
	change()
	d.mu.Unlock()
	d.sleep(half)
	return nil
}

func (d *Disk) sleep(length time.Duration) {
	select {
	case <-time.After(length):
	case <-d.crashed:
	}
}

// FirstIndex implements store.Log.
func (d *Disk) FirstIndex() (uint64, error) {
	first, last := d.bounds()
	return min(first, last), nil
}

// LastIndex implements store.Log.
func (d *Disk) LastIndex() (uint64, error) {
	_, last := d.bounds()
	return last, nil
}

func (d *Disk) bounds() (first, last uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first = math.MaxUint64
	for index := range d.entries {
		first, last = min(first, index), max(last, index)
	}
	return first, last
}

// GetLog implements store.Log.
func (d *Disk) GetLog(index uint64, entry *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	found, ok := d.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*entry = found
	return nil
}

// StoreLog implements store.Log.
func (d *Disk) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements store.Log.
func (d *Disk) StoreLogs(entries []*raft.Log) error {
	return d.write(func() {
		for _, e := range entries {
			d.entries[e.Index] = *e
		}
	})
}

// DeleteRange implements store.Log.
func (d *Disk) DeleteRange(first, last uint64) error {
	return d.write(func() {
		maps.DeleteFunc(d.entries, func(index uint64, _ raft.Log) bool { return first <= index && index <= last })
	})
}

// Set implements store.Log.
func (d *Disk) Set(key, value []byte) error { return d.write(func() { d.values[string(key)] = value }) }

// SetUint64 implements store.Log.
func (d *Disk) SetUint64(key []byte, value uint64) error {
	return d.write(func() { d.numbers[string(key)] = value })
}

// Get implements store.Log.
func (d *Disk) Get(key []byte) ([]byte, error) { return lookUp(d, d.values, key) }

// GetUint64 implements store.Log.
func (d *Disk) GetUint64(key []byte) (uint64, error) { return lookUp(d, d.numbers, key) }

func lookUp[V any](d *Disk, in map[string]V, key []byte) (V, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	value, ok := in[string(key)]
	if !ok {
		return value, errors.New("not found") // Raft compares the text
	}
	return value, nil
}

// Close implements store.Log. The contents remain.
func (*Disk) Close() error { return nil }
