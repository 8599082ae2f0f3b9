package inplace

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/sys/unix"
)

const (
	// maxFrame bounds a frame. The largest record is the table of services.
	maxFrame = 1 << 28
	// maxFrameFDs bounds the descriptors of a record.
	maxFrameFDs = 32
)

// frame is a message between a node and its keeper. A keeper outlives upgrades, so a key never
// changes its meaning, and unknown keys are ignored.
type frame struct {
	Put  string `cbor:"1,keyasint,omitempty"` // the name of a record, which consists of Data and the descriptors
	Data []byte `cbor:"2,keyasint,omitempty"`
	Drop string `cbor:"3,keyasint,omitempty"`
	// Begin starts the records of a new binary. Those of the previous one stay in force until Commit.
	Begin bool `cbor:"4,keyasint,omitempty"`
	// Commit says that the records are complete, so that another process could continue from them.
	Commit bool `cbor:"5,keyasint,omitempty"`
	// Dismiss deletes all records, which makes the node's next exit final.
	Dismiss bool   `cbor:"6,keyasint,omitempty"`
	Notify  string `cbor:"7,keyasint,omitempty"` // for systemd, which listens only to the main process

	// Start comes from the keeper, after its records. Crash is set unless the node is its first.
	Start bool   `cbor:"8,keyasint,omitempty"`
	Crash *Crash `cbor:"9,keyasint,omitempty"`

	fds       []int
	truncated bool // the receiver had no room for the descriptors
}

// Crash says how a node's previous process ended.
type Crash struct {
	Status int            `cbor:"1,keyasint,omitempty"`
	Signal syscall.Signal `cbor:"2,keyasint,omitempty"` // 0 if it exited by itself
}

func (c Crash) String() string {
	if c.Signal != 0 {
		return "killed by " + unix.SignalName(c.Signal)
	}
	return fmt.Sprint("exit status ", c.Status)
}

func (f frame) send(socket int) error {
	body, err := cbor.Marshal(f)
	if err != nil {
		return err
	}
	if len(body) > maxFrame || len(f.fds) > maxFrameFDs {
		return errors.New("the record is too large")
	}
	data := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
	for rights := f.rights(); len(data) > 0; {
		n, err := unix.SendmsgN(socket, data, rights, nil, noSignal)
		if err == nil {
			data, rights = data[n:], nil
		} else if !errors.Is(err, unix.EINTR) {
			if len(data) < 4+len(body) { // the next frame would be read as the rest of this one
				_ = unix.Shutdown(socket, unix.SHUT_WR)
			}
			return os.NewSyscallError("sendmsg", err)
		}
	}
	return nil
}

func (f frame) rights() []byte {
	if len(f.fds) == 0 {
		return nil
	}
	return unix.UnixRights(f.fds...)
}

// readFrame returns io.EOF also for a frame that a crash has cut off.
func readFrame(socket int) (f frame, err error) {
	defer func() {
		if err != nil {
			f.close()
		}
	}()
	head := make([]byte, 4)
	if err := f.receive(socket, head); err != nil {
		return f, err
	}
	size := binary.BigEndian.Uint32(head)
	if size > maxFrame {
		return f, fmt.Errorf("a frame has %d bytes", size)
	}
	body := make([]byte, size)
	if err := f.receive(socket, body); err != nil {
		return f, err
	}
	err = cbor.Unmarshal(body, &f)
	return f, err
}

// receive fills data, and adds the descriptors that come with it to f.
func (f *frame) receive(socket int, data []byte) error {
	control := make([]byte, unix.CmsgSpace(4*maxFrameFDs))
	for len(data) > 0 {
		n, controlSize, flags, _, err := unix.Recvmsg(socket, data, control, receiveCloseOnExec)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || n == 0 {
			return io.EOF
		}
		if headers, _ := unix.ParseSocketControlMessage(control[:controlSize]); len(headers) > 0 {
			fds, _ := unix.ParseUnixRights(&headers[0]) // the socket passes nothing else
			f.fds = append(f.fds, fds...)
		}
		f.truncated = f.truncated || flags&unix.MSG_CTRUNC != 0
		data = data[n:]
	}
	return nil
}

func (f frame) close() {
	for _, fd := range f.fds {
		unix.Close(fd)
	}
}
