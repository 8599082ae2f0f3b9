package inplace

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/fxamacker/cbor/v2"
	"github.com/supnode/supnode/internal/format"
	"golang.org/x/sys/unix"
)

// OldestVersion is the oldest format.Version whose handover and guardian this binary can take over. It
// is below format.Oldest, because a restart in place keeps the guardian, so a node of the last release may have one.
const OldestVersion = 10

// CheckVersion returns an error unless this binary can take over from one of the given format.Version.
func CheckVersion(version int) error {
	if version < OldestVersion || version > format.Version {
		return fmt.Errorf("it has version %d, and this binary takes over versions %d to %d", version, OldestVersion, format.Version)
	}
	return nil
}

// Handover is the state that crosses an execve. It owns its descriptors until they are taken. It is
// not safe for concurrent use.
//
// Parts are encoded by their field names, and an unknown field is an error. A new field therefore
// needs a new format.Version, and a released field is never renamed or removed.
type Handover struct {
	GuardianPID int      // as PID 1, the next binary must leave it for its runner to reap
	Agent       []byte   // see agent.Driver.Export
	Copies      []string // the writable copies of bundles that are in use
	DataLock    FD       // state.db
	Listeners   map[string]FD
	Parts       map[string]cbor.RawMessage

	// These are set after a crash, when the handover consists of the records that a keeper has held.
	crash   *Crash
	records map[string]*Handover

	fds []int // -1 once taken
	err error // the first failure of Keep or Put
}

// Names in Handover.Listeners.
const AdminListener, AdminSocket = "admin", "admin socket"

// FD refers to a descriptor of a Handover. Zero means none.
type FD int

// The options are constant, so they cannot fail.
var (
	encoder, _ = cbor.CoreDetEncOptions().EncMode()
	decoder, _ = cbor.DecOptions{
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements:  1 << 20,
		UTF8:              cbor.UTF8DecodeInvalid, // arguments and output are arbitrary bytes
	}.DecMode()
)

func (h *Handover) fail(err error) {
	if h.err == nil {
		h.err = err
	}
}

// Put stores the state of a component. Exec reports a failure.
func (h *Handover) Put(part string, state any) {
	data, err := encoder.Marshal(state)
	if err != nil {
		h.fail(fmt.Errorf("encode the state of %s: %w", part, err))
	}
	if h.Parts == nil {
		h.Parts = map[string]cbor.RawMessage{}
	}
	h.Parts[part] = data
}

// Get decodes the state of a component.
func (h *Handover) Get(part string, state any) error {
	if err := decoder.Unmarshal(h.Parts[part], state); err != nil {
		return fmt.Errorf("decode the state of %s: %w", part, err)
	}
	return nil
}

// KeepFD adds a duplicate of a descriptor, unless that is -1. Exec reports a failure.
func (h *Handover) KeepFD(fd int) FD {
	if fd < 0 {
		return 0
	}
	duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		h.fail(fmt.Errorf("duplicate a descriptor: %w", err))
		return 0
	}
	h.fds = append(h.fds, duplicate)
	return FD(len(h.fds))
}

// Keep is like KeepFD for a file or a socket.
func (h *Handover) Keep(c syscall.Conn) (kept FD) {
	h.fail(WithFD(c, func(fd int) error { kept = h.KeepFD(fd); return nil }))
	return kept
}

// KeepIfOpen is like Keep, but returns 0 if the file is closed.
func (h *Handover) KeepIfOpen(c syscall.Conn) (kept FD) {
	_ = WithFD(c, func(fd int) error { kept = h.KeepFD(fd); return nil })
	return kept
}

// WithFD calls use with the descriptor of a file or a socket, unless that is closed.
func WithFD(c syscall.Conn, use func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	failed := raw.Control(func(fd uintptr) { err = use(int(fd)) })
	return errors.Join(failed, err)
}

// KeepListener adds a listening socket under a name.
func (h *Handover) KeepListener(name string, socket syscall.Conn) {
	if h.Listeners == nil {
		h.Listeners = map[string]FD{}
	}
	h.Listeners[name] = h.Keep(socket)
}

// TakeFD passes a descriptor to the caller. It returns -1 if there is none.
func (h *Handover) TakeFD(f FD) (fd int) {
	if f < 1 || int(f) > len(h.fds) {
		return -1
	}
	fd, h.fds[f-1] = h.fds[f-1], -1
	return fd
}

// TakeFile is like TakeFD, but returns a file or nil.
func (h *Handover) TakeFile(f FD, name string) *os.File {
	if fd := h.TakeFD(f); fd >= 0 {
		return os.NewFile(uintptr(fd), name)
	}
	return nil
}

// TakeSocket is like TakeFD for a listening socket. Closing a Unix socket removes its file.
func (h *Handover) TakeSocket(f FD) (Socket, error) {
	file := h.TakeFile(f, "listener")
	if file == nil {
		return nil, errors.New("the handover lacks a listening socket")
	}
	defer file.Close()
	l, err := net.FileListener(file)
	if err != nil {
		return nil, err
	}
	if l, ok := l.(*net.UnixListener); ok {
		l.SetUnlinkOnClose(true)
	}
	return l.(Socket), nil
}

// TakeListener takes the socket of KeepListener. It returns nil if there is none or h is nil.
func (h *Handover) TakeListener(name string) (Socket, error) {
	if h == nil || h.Listeners[name] == 0 {
		return nil, nil
	}
	defer delete(h.Listeners, name)
	return h.TakeSocket(h.Listeners[name])
}

// Close closes the descriptors that were not taken and drops the state, which includes secrets. h
// may be nil.
func (h *Handover) Close() {
	if h == nil {
		return
	}
	for _, fd := range h.fds {
		if fd >= 0 {
			unix.Close(fd)
		}
	}
	for _, record := range h.records {
		record.Close()
	}
	*h = Handover{}
}

// envelope is the content of the handover file.
type envelope struct {
	Version  int // the writer's format.Version
	FDs      []int
	Handover *Handover
}

// Encode returns the content of the handover file.
func (h *Handover) Encode() ([]byte, error) {
	if h.err != nil {
		return nil, h.err
	}
	return encoder.Marshal(envelope{Version: format.Version, FDs: h.fds, Handover: h})
}

// Decode is the inverse of Encode. The result owns the descriptors that the data names.
func Decode(data []byte) (*Handover, error) {
	h := &Handover{}
	e := envelope{Handover: h}
	err := decoder.Unmarshal(data, &e)
	if err == nil {
		err = CheckVersion(e.Version)
	}
	if err != nil {
		return nil, fmt.Errorf("read the handover: %w", err)
	}
	h.fds = e.FDs
	return h, nil
}
