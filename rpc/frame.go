package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/poll"
)

const (
	// MaxFrame bounds one frame of a sync stream or a call, in bytes.
	MaxFrame = 64 << 20
	// maxGreeting bounds the frames of the handshake.
	maxGreeting = 4 << 10
	// frameHeader is the size of a frame's length prefix.
	frameHeader = 4
	// writeChunk is the amount that must be written within one WriteTimeout, so that a large frame
	// does not time out on a slow link.
	writeChunk = 256 << 10
	// keepBuffer is the largest buffer that is kept between frames.
	keepBuffer = 1 << 20
)

var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

// withFrame encodes v as a frame: a four-byte big-endian length followed by CBOR. The frame is valid
// until use returns.
func withFrame(v any, limit int, use func(frame []byte) error) error {
	buf := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(buf)
	var header [frameHeader]byte
	frame, err := fastcbor.Append(append((*buf)[:0], header[:]...), v)
	if err != nil {
		return fmt.Errorf("encode a frame: %w", err)
	}
	if cap(frame) <= keepBuffer {
		*buf = frame
	}
	n := len(frame) - frameHeader
	if n > limit {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrFrameTooLarge, n, limit)
	}
	binary.BigEndian.PutUint32(frame, uint32(n))
	return use(frame)
}

// encodeFrame is like withFrame, but returns a frame that the caller may keep.
func encodeFrame(v any, limit int) (kept []byte, err error) {
	err = withFrame(v, limit, func(frame []byte) error {
		kept = slices.Clone(frame)
		return nil
	})
	return kept, err
}

// readFrame reads a frame's payload into buf. It allocates as bytes arrive instead of trusting the
// declared length.
func readFrame(r io.Reader, buf *bytes.Buffer, limit int) ([]byte, error) {
	var h [frameHeader]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(h[:]))
	if n > int64(limit) {
		return nil, fmt.Errorf("%w: %d bytes announced, at most %d", ErrFrameTooLarge, n, limit)
	}
	buf.Reset()
	if buf.Cap() > keepBuffer {
		*buf = bytes.Buffer{}
	}
	if _, err := io.CopyN(buf, r, n); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return buf.Bytes(), nil
}

// framed is a connection of frames. One goroutine reads, any may write.
type framed struct {
	conn    *conn
	r       *bufio.Reader
	buf     bytes.Buffer  // owned by the reader
	writing chan struct{} // write lock; holds a token while a frame is being written
	timeout time.Duration // for each writeChunk
	slack   time.Duration // by which a deadline may be late, so that not every write needs a new one
	late    time.Time     // the current write deadline; guarded by writing
	limit   int           // maximum frame size

	closeOnce sync.Once
	closed    chan struct{}
}

func newFramed(c *conn) *framed {
	return &framed{conn: c, r: bufio.NewReader(c), writing: make(chan struct{}, 1), timeout: c.port.Timeout(c.port.cfg.WriteTimeout),
		limit: c.port.maxFrame, closed: make(chan struct{})}
}

// read decodes the next frame into v.
func (f *framed) read(v any) error {
	if poll.IsClosed(f.closed) {
		return ErrClosed
	}
	b, err := readFrame(f.r, &f.buf, f.limit)
	if err != nil {
		return f.closeCause(err)
	}
	if err := decoding.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decode frame: %w", err)
	}
	return nil
}

// write sends an encoded frame. An error closes the connection, because the write may be partial.
func (f *framed) write(frame []byte, cancelled <-chan struct{}) (begun bool, err error) {
	select {
	case f.writing <- struct{}{}:
	case <-f.closed:
		return false, ErrClosed
	case <-cancelled:
		return false, errCancelled
	}
	return f.writeHeld(frame)
}

// writeHeld is like write, but the caller holds the write lock. It releases the lock.
func (f *framed) writeHeld(frame []byte) (begun bool, err error) {
	defer func() { <-f.writing }()
	if poll.IsClosed(f.closed) {
		return false, ErrClosed
	}
	for len(frame) > 0 {
		n := min(len(frame), writeChunk)
		if now := time.Now(); f.late.Sub(now) < f.timeout {
			f.late = now.Add(f.timeout + f.slack)
			err = f.conn.SetWriteDeadline(f.late)
		}
		if err == nil {
			_, err = f.conn.Write(frame[:n])
		}
		if err != nil {
			if err = f.closeCause(err); errors.Is(err, os.ErrDeadlineExceeded) {
				err = fmt.Errorf("peer accepted no data for %v: %w", f.timeout, err)
			}
			f.close()
			return true, err
		}
		frame = frame[n:]
	}
	return true, nil
}

// closeCause returns the cause of the close in place of the ErrClosed that reads and writes report.
func (f *framed) closeCause(err error) error {
	if poll.IsClosed(f.closed) {
		return ErrClosed
	}
	return err
}

func (f *framed) close() {
	f.closeOnce.Do(func() {
		close(f.closed)
		f.conn.Close()
	})
}
