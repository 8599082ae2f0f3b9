//go:build linux

package wire

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// MaxMessage limits a control socket message. Larger ones are passed in a memory file.
	MaxMessage = 64 << 10
	// maxOrder bounds an order in a memory file. The kernel's own limit on arguments and environment is lower.
	maxOrder = 8 << 20
	// maxFDs is how many descriptors one message may carry: output, cgroup, stdin, stderr, memory file.
	maxFDs = 5
)

// Order is a message from the runner to the guardian. Several fields may be set.
type Order struct {
	Session *sup.Session `cbor:"1,keyasint,omitempty"` // the session of subsequent spawns
	Spawn   *Spawn       `cbor:"2,keyasint,omitempty"` // its output pipe comes with the message
	Signal  *Signal      `cbor:"3,keyasint,omitempty"`
	Acks    []uint64     `cbor:"4,keyasint,omitempty"` // exits that need not be repeated
	// MemfdSize is the size of an oversized order passed in the message's last descriptor.
	MemfdSize int64  `cbor:"5,keyasint,omitempty"`
	Ping      bool   `cbor:"6,keyasint,omitempty"` // requests a Pong
	Audit     *Audit `cbor:"7,keyasint,omitempty"`
	// FreezeUntil freezes the cgroup that comes with the message, until Thaw or this instant of CLOCK_BOOTTIME.
	FreezeUntil int64 `cbor:"680,keyasint,omitempty" since:"6"`
	Thaw        bool  `cbor:"681,keyasint,omitempty" since:"6"`
	// EndWait is the ID of a command whose stop must not wait for survivors any longer.
	EndWait uint64 `cbor:"1220,keyasint,omitempty" since:"10,optional"`
	// Roll comes from a runner whose predecessor has crashed. The guardian kills the probes and guests, and
	// answers with a Held for everything that it has and a last one without an ID. They all repeat this number.
	Roll int64 `cbor:"1300,keyasint,omitempty" since:"12"`
}

// Held describes a command, probe or guest whose exit has not been acknowledged.
type Held struct {
	Roll    int64        `cbor:"1,keyasint"`
	ID      uint64       `cbor:"2,keyasint,omitempty"`
	Of      uint64       `cbor:"3,keyasint,omitempty"`
	Guest   bool         `cbor:"4,keyasint,omitempty"`
	PID     int          `cbor:"5,keyasint,omitempty"`
	Mark    mark.Command `cbor:"6,keyasint,omitempty"`
	Adopted bool         `cbor:"7,keyasint,omitempty"` // PID comes from MAINPID

	// Only the last one has these.
	Fired bool       `cbor:"8,keyasint,omitempty"` // the timer has fired, even if it was set again
	OOM   *sup.Crash `cbor:"9,keyasint,omitempty"` // set after a recent OOM kill
}

// Audit lists the commands that a runner has taken over in a restart in place. If the guardian has
// any others or lacks one, it kills them all and exits.
type Audit struct {
	IDs []uint64 `cbor:"1,keyasint,omitempty"`
}

// Spawn is a request to start a command. ID is unique within a guardian's lifetime.
type Spawn struct {
	ID      uint64      `cbor:"1,keyasint"`
	Session sup.Session `cbor:"2,keyasint"`
	Path    string      `cbor:"3,keyasint"`
	Args    []string    `cbor:"4,keyasint"`
	Env     []string    `cbor:"5,keyasint"`
	Dir     string      `cbor:"6,keyasint"`
	// Of is the ID of the command that this one probes, or 0. A probe is killed when its command
	// exits and is reported first.
	Of uint64 `cbor:"7,keyasint,omitempty"`
	// InCgroup means that the message carries a second descriptor, the command's cgroup.
	InCgroup  bool            `cbor:"8,keyasint,omitempty"`
	Umask     string          `cbor:"9,keyasint,omitempty"` // octal
	OpenFiles int             `cbor:"10,keyasint,omitempty"`
	StdinOpen bool            `cbor:"11,keyasint,omitempty"`
	User      *User           `cbor:"12,keyasint,omitempty"` // nil = supnode's own
	Key       sup.Key         `cbor:"13,keyasint"`
	Inc       sup.Incarnation `cbor:"14,keyasint"`
	// NotifySocket is the address at which to receive sd_notify messages, if any.
	NotifySocket string `cbor:"15,keyasint,omitempty"`
	// Keep exempts the command from the fence.
	Keep bool `cbor:"120,keyasint,omitempty" since:"3"`
	// Stdin is a file that replaces /dev/null. StdinOpen takes precedence.
	Stdin string `cbor:"300,keyasint,omitempty" since:"5,optional"`
	// Streams means that two more descriptors follow, stdin and stderr. They are a terminal, which
	// becomes the controlling one, if Terminal is set.
	Streams  bool `cbor:"310,keyasint,omitempty" since:"5"`
	Terminal bool `cbor:"311,keyasint,omitempty" since:"5"`
	// Guest means that the program is no probe of the command Of, which may have many guests. It ends
	// like a probe.
	Guest bool `cbor:"312,keyasint,omitempty" since:"5"`
	// Mounts is set for a command that runs under the account of its app.
	Mounts *Mounts `cbor:"1720,keyasint,omitempty" since:"13,optional"`
	// NoNewPrivs keeps the command and its descendants from gaining privileges through setuid programs or file
	// capabilities.
	NoNewPrivs bool `json:"user: auto" cbor:"1730,keyasint,omitempty" since:"13"`
}

// Mounts is how a command's view of the files differs from the host's.
type Mounts struct {
	Temp []string `cbor:"1,keyasint,omitempty"` // the directories that the user has to itself
	// Passwd and Group replace the files of those names in /etc, unless they are empty.
	Passwd string `cbor:"2,keyasint,omitempty"`
	Group  string `cbor:"3,keyasint,omitempty"`
}

// User holds the credentials of a command.
type User struct {
	UID    uint32   `cbor:"1,keyasint"`
	GID    uint32   `cbor:"2,keyasint"`
	Groups []uint32 `cbor:"3,keyasint,omitempty"`
}

// Signal is a request to signal a command's process group or main process.
type Signal struct {
	ID     uint64 `cbor:"1,keyasint"`
	Signal int    `cbor:"2,keyasint"`
	Main   bool   `cbor:"3,keyasint,omitempty"`
	// Wait is how long the processes of the group that heed the signal may survive the main process.
	Wait time.Duration `cbor:"1220,keyasint,omitempty" since:"10,optional"`
}

// Report is a message from the guardian to the runner.
type Report struct {
	Ready    bool          `cbor:"1,keyasint,omitempty"` // setup succeeded
	Failed   string        `cbor:"2,keyasint,omitempty"` // setup failed and the guardian exits
	Started  *Started      `cbor:"3,keyasint,omitempty"`
	Exit     *Exit         `cbor:"4,keyasint,omitempty"` // repeated until acknowledged
	Lapsed   *sup.Session  `cbor:"5,keyasint,omitempty"` // the timer fired in this session
	Pong     bool          `cbor:"6,keyasint,omitempty"` // answers a Ping
	Notified *Notification `cbor:"7,keyasint,omitempty"`
	Stuck    *Stuck        `cbor:"8,keyasint,omitempty"`
	Version  int           `cbor:"9,keyasint,omitempty"` // the guardian's format.Version, sent with Ready
	Held     *Held         `cbor:"1300,keyasint,omitempty" since:"12"`
}

// Stuck reports once that a killed process has not exited.
type Stuck struct {
	ID  uint64 `cbor:"1,keyasint,omitempty"` // the process's command, or 0 if unknown
	PID int    `cbor:"2,keyasint"`
}

// Started answers a spawn.
type Started struct {
	ID      uint64       `cbor:"1,keyasint"`
	PID     int          `cbor:"2,keyasint,omitempty"`
	Errno   int          `cbor:"3,keyasint,omitempty"` // why it could not be started
	Refused bool         `cbor:"4,keyasint,omitempty"` // the lease was over, or is another session's
	Mark    mark.Command `cbor:"5,keyasint,omitempty"`
	Setup   string       `cbor:"6,keyasint,omitempty"` // describes Errno if it does not come from fork or exec
}

// Exit reports that a command and all its descendants are dead.
type Exit struct {
	ID     uint64 `cbor:"1,keyasint"`
	Status uint32 `cbor:"2,keyasint"`           // wait status
	With   bool   `cbor:"3,keyasint,omitempty"` // the command of this probe or guest has exited or is being fenced
	Left   bool   `cbor:"4,keyasint,omitempty"` // descendants outlived the main process
	// Waited means that the main process exited by itself after a Signal with Wait. Overdue then names
	// some of the awaited processes that had to be killed.
	Waited  bool     `cbor:"1220,keyasint,omitempty" since:"10"`
	Overdue []string `cbor:"1221,keyasint,omitempty" since:"10"`
}

// The options are constant, so they cannot fail.
var (
	Encoder, _ = cbor.CoreDetEncOptions().EncMode()
	Decoder, _ = cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements:  1 << 20,
		UTF8:              cbor.UTF8DecodeInvalid, // arguments and variables are arbitrary bytes
	}.DecMode()
)

// EncodeOrder encodes o. An oversized order goes into a memory file, which the caller must send as
// the last descriptor and then close. Otherwise memory is -1.
func EncodeOrder(o Order) (message []byte, memory int, err error) {
	message, err = Encoder.Marshal(o)
	if err != nil || len(message) <= MaxMessage {
		return message, -1, err
	}
	if len(message) > maxOrder {
		return nil, -1, fmt.Errorf("arguments and environment are %d bytes, more than %d", len(message), maxOrder)
	}
	memory, err = unix.MemfdCreate("order", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, -1, fmt.Errorf("memory file for a long command line: %w", err)
	}
	for written := 0; written < len(message); {
		n, err := unix.Write(memory, message[written:])
		if err != nil {
			unix.Close(memory)
			return nil, -1, fmt.Errorf("memory file for a long command line: %w", err)
		}
		written += n
	}
	message, err = Encoder.Marshal(Order{MemfdSize: int64(len(message))})
	return message, memory, err
}

// DecodeOrder decodes a message. It closes the memory file, if any, and returns the other
// descriptors.
func DecodeOrder(message []byte, fds []int) (Order, []int, error) {
	var o Order
	if err := Decoder.Unmarshal(message, &o); err != nil {
		return Order{}, fds, err
	}
	if o.MemfdSize == 0 {
		return o, fds, nil
	}
	if len(fds) == 0 || o.MemfdSize < 0 || o.MemfdSize > maxOrder {
		return Order{}, fds, errors.New("oversized order has no memory file")
	}
	memory := os.NewFile(uintptr(fds[len(fds)-1]), "order")
	fds = fds[:len(fds)-1]
	defer memory.Close()
	message = make([]byte, o.MemfdSize)
	_, err := memory.ReadAt(message, 0)
	if err != nil {
		return Order{}, fds, fmt.Errorf("read oversized order: %w", err)
	}
	o = Order{}
	err = Decoder.Unmarshal(message, &o)
	return o, fds, err
}

// Receive reads a message and its descriptors without blocking.
func Receive(socket int, buffer []byte) (n int, fds []int, err error) {
	control := make([]byte, unix.CmsgSpace(4*maxFDs))
	for {
		n, controlSize, _, _, err := unix.Recvmsg(socket, buffer, control, unix.MSG_DONTWAIT|unix.MSG_CMSG_CLOEXEC)
		if !errors.Is(err, unix.EINTR) {
			return n, descriptors(control[:controlSize]), err
		}
	}
}

// CloseAll closes descriptors.
func CloseAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

func descriptors(control []byte) (fds []int) {
	messages, _ := unix.ParseSocketControlMessage(control)
	for i := range messages {
		rights, _ := unix.ParseUnixRights(&messages[i]) // nil for other kinds of message
		fds = append(fds, rights...)
	}
	return fds
}

// Notification summarizes the sd_notify messages of a command since the previous report.
type Notification struct {
	ID        uint64         `cbor:"1,keyasint"`
	PID       int            `cbor:"2,keyasint,omitempty"` // the new main process
	Ready     bool           `cbor:"3,keyasint,omitempty"`
	Stopping  bool           `cbor:"4,keyasint,omitempty"`
	Keepalive bool           `cbor:"5,keyasint,omitempty"`
	Trigger   bool           `cbor:"6,keyasint,omitempty"`
	Watchdog  *time.Duration `cbor:"7,keyasint"`
	Extend    time.Duration  `cbor:"8,keyasint,omitempty"`
	Status    *string        `cbor:"9,keyasint"`
	Errno     *int           `cbor:"10,keyasint"`
}
