package mux

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// maxStalled bounds the writes in the process that wait for a slow reader. Only their connections
	// accumulate data: one buffer and one receive window each.
	maxStalled = 1024
	// stallTimeout is how long a write may wait beyond that limit before its connection is reset.
	stallTimeout = time.Second
)

// writing counts the writes in progress.
var writing atomic.Int64

type buffer [maxFrame - 12]byte // a frame without its header

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// copyConn is like io.Copy, but holds no buffer while it waits for data.
func copyConn(to, from net.Conn, x *flow, toServer bool) error {
	read := reader(from)
	for {
		buf, n, err := read()
		if n > 0 {
			x.volume.add(toServer, n)
			err = x.sending(toServer, func() error { return write(to, buf[:n]) })
		}
		if buf != nil {
			buffers.Put(buf)
		}
		if errors.Is(err, errEnd) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func write(to net.Conn, b []byte) error {
	defer writing.Add(-1)
	if writing.Add(1) > maxStalled {
		_ = to.SetWriteDeadline(time.Now().Add(stallTimeout)) // a closed connection fails below
		defer to.SetWriteDeadline(time.Time{})
	}
	_, err := to.Write(b)
	return err
}

// errEnd is the end of the data. The errors of a failed carrier may wrap io.EOF.
var errEnd = errors.New("end of data")

// reader returns a function that waits for data and reads it into a buffer from the pool.
func reader(c net.Conn) func() (*buffer, int, error) {
	if s, ok := c.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			return socketReader(raw)
		}
	}
	return func() (*buffer, int, error) {
		if s, ok := c.(stream); ok {
			_, _ = s.Read(nil) // waits for data; an error is repeated below
		}
		buf := buffers.Get().(*buffer)
		n, err := c.Read(buf[:])
		if err == io.EOF {
			err = errEnd
		}
		return buf, n, err
	}
}

func socketReader(raw syscall.RawConn) func() (*buffer, int, error) {
	var (
		buf *buffer
		n   int
		err error
	)
	try := func(fd uintptr) bool {
		buf = buffers.Get().(*buffer)
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, err = syscall.Read(int(fd), buf[:])
		}
		if err == syscall.EAGAIN {
			buffers.Put(buf)
			buf = nil
			return false
		}
		if n == 0 && err == nil {
			err = errEnd
		}
		return true
	}
	return func() (*buffer, int, error) {
		if err := raw.Read(try); err != nil {
			return nil, 0, err
		}
		return buf, n, err
	}
}
