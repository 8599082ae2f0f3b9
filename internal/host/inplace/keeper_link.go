package inplace

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/sys/unix"
)

// A crash leaves no time for a handover, so a node that has a keeper writes one ahead, in named records.
// The keeper holds their bytes and descriptors without understanding them, and gives them to the next
// process.

const (
	// programRecord holds the node's binary. The keeper starts that again rather than the installed one, so
	// no other release reads the records.
	programRecord = "program"
	// staleAfter is how long after Commit an inherited record waits for a new owner, who writes it again.
	staleAfter = 5 * time.Second
)

// Keeper is a node's link to the process that restarts it after a crash. Its methods do nothing if it is
// nil.
type Keeper struct {
	pid, socket int

	mu        sync.Mutex // guards the rest, and keeps frames whole and in order
	dismissed bool
	failure   error           // why a record could not be written
	stale     map[string]bool // the inherited records that this process has not written again
}

// MainPID returns the process whose exit ends the node's commands: the keeper, or else this process.
func MainPID() int {
	if k := OwnKeeper(); k != nil {
		return k.pid
	}
	return os.Getpid()
}

// Record stores or replaces a record, which survives a crash once Record has returned. Calls of save are
// serialized, so an older state never replaces a newer one. save must not call k.
func (k *Keeper) Record(name string, save func(*Handover)) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.dismissed {
		return
	}
	h := &Handover{}
	defer h.Close()
	save(h)
	data, err := h.Encode()
	if err != nil {
		k.fail(fmt.Errorf("record %s: %w", name, err))
		return
	}
	delete(k.stale, name)
	k.update(frame{Put: name, Data: data, fds: h.fds})
}

// Hold keeps a file open through a crash, until it is forgotten or the next process has had time to act.
// It does nothing if the file is closed.
func (k *Keeper) Hold(name string, file syscall.Conn) {
	k.Record(name, func(h *Handover) { h.KeepIfOpen(file) })
}

// Forget deletes a record.
func (k *Keeper) Forget(name string) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.update(frame{Drop: name})
}

// Commit declares that the records are complete. Until then, a crash is final after an ordinary start,
// and brings back the previous binary after a restart in place.
func (k *Keeper) Commit() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.update(frame{Commit: true})
	time.AfterFunc(staleAfter, k.dropStale)
}

// Dismiss makes the next exit of this process final.
func (k *Keeper) Dismiss() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.dismiss()
}

// Failure returns why the commands would not survive a crash, or nil.
func (k *Keeper) Failure() error {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.failure
}

// Notify passes a state to systemd, with a file unless that is nil. k must not be nil.
func (k *Keeper) Notify(state string, file syscall.Conn) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if file == nil {
		return frame{Notify: state}.send(k.socket)
	}
	return WithFD(file, func(fd int) error { return frame{Notify: state, fds: []int{fd}}.send(k.socket) })
}

// update changes the records. It requires k.mu, like fail and dismiss.
func (k *Keeper) update(f frame) {
	if k.dismissed {
		return
	}
	if err := f.send(k.socket); err != nil {
		k.fail(err)
	}
}

func (k *Keeper) fail(err error) {
	k.failure = err
	k.dismiss()
}

func (k *Keeper) dismiss() {
	k.dismissed = true
	err := frame{Dismiss: true}.send(k.socket)
	if err != nil && os.Getppid() == k.pid {
		_ = unix.Kill(k.pid, unix.SIGKILL) // outdated records must never be used
	}
}

func (k *Keeper) dropStale() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name := range k.stale {
		k.update(frame{Drop: name})
	}
	clear(k.stale)
}

// inherit reads the records of a crashed process. It returns nil if there was none.
func (k *Keeper) inherit() (*Handover, error) {
	h := &Handover{records: map[string]*Handover{}, Parts: map[string]cbor.RawMessage{}, Listeners: map[string]FD{}}
	for {
		f, err := readFrame(k.socket)
		switch {
		case err != nil:
			return nil, err
		case f.truncated:
			return nil, errors.New("too many open files")
		case f.Start && f.Crash == nil:
			return nil, nil
		case f.Start:
			h.crash = f.Crash
			return h, nil
		}
		record, err := Decode(f.Data)
		if err != nil {
			return nil, err
		}
		record.fds = f.fds
		k.stale[f.Put] = true
		h.merge(f.Put, record)
	}
}

// merge makes a record available as in a restart in place.
func (h *Handover) merge(name string, record *Handover) {
	move := func(f FD) FD {
		h.fds = append(h.fds, record.TakeFD(f))
		return FD(len(h.fds))
	}
	for name, f := range record.Listeners {
		h.Listeners[name] = move(f)
	}
	if record.DataLock != 0 {
		h.DataLock = move(record.DataLock)
	}
	h.Copies = append(h.Copies, record.Copies...)
	maps.Copy(h.Parts, record.Parts)
	h.records[name] = record
}

// Crash returns how the previous process ended if h comes from a keeper, and otherwise nil. h may be nil.
func (h *Handover) Crash() *Crash {
	if h == nil {
		return nil
	}
	return h.crash
}

// HasRecord reports whether the keeper held a record.
func (h *Handover) HasRecord(name string) bool { return h.records[name] != nil }

// Owner returns the handover that owns the descriptors of a part. After a crash, that is the record of the
// same name.
func (h *Handover) Owner(part string) *Handover {
	if h.HasRecord(part) {
		return h.records[part]
	}
	return h
}

// Records returns the records whose names begin with prefix, sorted by name.
func (h *Handover) Records(prefix string) (records []*Handover) {
	for _, name := range slices.Sorted(maps.Keys(h.records)) {
		if strings.HasPrefix(name, prefix) {
			records = append(records, h.records[name])
		}
	}
	return records
}
