package rpc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/supnode/supnode/format"
	sup "github.com/supnode/supnode/supervisor"
)

// MessageConn is one message stream: there is one per pair of nodes and direction, opened by the node whose actors send. It is a connection
// of its own, so that leases and Raft never queue behind messages. Order on it is kept (S42).
//
// Where both nodes read them, it carries parcels: frames that mean something to package courier alone, written many at once and read in
// place. Else it carries Messages one way and Answers the other. One goroutine at a time may receive, any may send. Any error but
// ErrFrameTooLarge is the end of the stream.
type MessageConn struct {
	f    *framed
	peer sup.NodeName
	look *func() (free, over bool) // a pointer keeps the type comparable
	held int                       // bytes of the parcels that were read last, which are still in the reader
}

// parcelRoom is how many bytes of parcels are read at once. Larger parcels are copied.
const parcelRoom = 64 << 10

func newMessageConn(c *conn, peer sup.NodeName) *MessageConn {
	m := &MessageConn{f: newFramed(c), peer: peer, look: new(looker(c.raw))}
	m.f.slack = m.f.timeout
	if m.Parcels() {
		m.f.r = bufio.NewReaderSize(c, parcelRoom)
	}
	return m
}

// DialMessages opens a message stream to node to, at addr. ctx bounds the dialling only, as does the handshake time-out.
func (p *Port) DialMessages(ctx context.Context, addr string, to sup.NodeName) (*MessageConn, error) {
	c, err := p.dial(ctx, addr, to, classMessage)
	if err != nil {
		return nil, err
	}
	return newMessageConn(c, to), nil
}

// Peer is the node at the other end, as its handshake proved it.
func (c *MessageConn) Peer() sup.NodeName { return c.peer }

// Parcels reports whether both ends read parcels.
func (c *MessageConn) Parcels() bool { return min(c.f.conn.parcels, c.f.conn.port.parcels) > 0 }

// Send sends messages; it blocks while the peer takes nothing, for the write time-out at most. begun says that some of it
// may have arrived although there is an error.
func (c *MessageConn) Send(m Messages) (begun bool, err error) { return c.send(m) }

// Answer sends answers, with the same bounds. Texts that are no UTF-8 are repaired on the way.
func (c *MessageConn) Answer(a Answers) error {
	for i := range a.Answers {
		a.Answers[i].Text, a.Answers[i].Stack = validText(a.Answers[i].Text), validText(a.Answers[i].Stack)
	}
	_, err := c.send(a)
	return err
}

func (c *MessageConn) send(v any) (begun bool, err error) {
	b, err := encodeFrame(format.For(v, c.f.conn.reads), c.f.limit)
	if err != nil {
		return false, err
	}
	return c.f.write(b, nil)
}

// Recv waits for the next messages; what it returns is the caller's.
func (c *MessageConn) Recv() (m Messages, err error) {
	err = c.f.read(&m)
	return m, err
}

// RecvAnswers waits for the next answers.
func (c *MessageConn) RecvAnswers() (a Answers, err error) {
	err = c.f.read(&a)
	return a, err
}

// BeginParcel begins a parcel behind b. What is appended then is in it, until EndParcel.
func BeginParcel(b []byte) []byte { return append(b, 0, 0, 0, 0) }

// EndParcel ends the parcel that BeginParcel has begun when b was at bytes long.
func EndParcel(b []byte, at int) { binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-frameHeader)) }

// CutParcel takes the first parcel from b, which has whole ones.
func CutParcel(b []byte) (parcel, rest []byte) {
	end := frameHeader + int(binary.BigEndian.Uint32(b))
	return b[frameHeader:end:end], b[end:]
}

// Write sends parcels, with the bounds of Send.
func (c *MessageConn) Write(parcels []byte) error {
	_, err := c.f.write(parcels, nil)
	return err
}

// SmallWrite is how many bytes Write takes without waiting when Free says so.
const SmallWrite = 1 << 10

// Free reports whether Write takes SmallWrite bytes without waiting for the peer. It may say no where nobody can tell.
func (c *MessageConn) Free() bool {
	free, over := (*c.look)()
	return free && !over
}

// Over reports whether the peer has ended the stream, which Next tells only when its goroutine runs: what is written then is lost.
func (c *MessageConn) Over() bool {
	_, over := (*c.look)()
	return over
}

// Next waits for the next parcels, and returns all that have come, for CutParcel. They are valid until it is called again.
func (c *MessageConn) Next() ([]byte, error) {
	select {
	case <-c.f.closed:
		return nil, ErrClosed
	default:
	}
	b, err := c.next()
	if err != nil {
		return nil, c.f.because(err)
	}
	return b, nil
}

func (c *MessageConn) next() ([]byte, error) {
	r := c.f.r
	_, _ = r.Discard(c.held) // they are in the buffer
	c.held = 0
	h, err := r.Peek(frameHeader)
	if err != nil {
		if len(h) > 0 && errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(h))
	if n > int64(c.f.limit) {
		return nil, fmt.Errorf("%w: %d bytes announced, at most %d", ErrFrameTooLarge, n, c.f.limit)
	}
	whole := frameHeader + int(n)
	if whole > r.Size() {
		return c.nextLarge(whole)
	}
	if _, err := r.Peek(whole); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	b, _ := r.Peek(r.Buffered())
	for whole+frameHeader <= len(b) {
		n := uint64(binary.BigEndian.Uint32(b[whole:]))
		if n > uint64(len(b)-whole-frameHeader) {
			break
		}
		whole += frameHeader + int(n)
	}
	c.held = whole
	return b[:whole], nil
}

// nextLarge reads a parcel that the reader has no room for. Memory grows as bytes arrive, not as the length promises.
func (c *MessageConn) nextLarge(whole int) ([]byte, error) {
	buf := &c.f.buf
	buf.Reset()
	if buf.Cap() > keepBuffer {
		*buf = bytes.Buffer{}
	}
	if _, err := io.CopyN(buf, c.f.r, int64(whole)); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return buf.Bytes(), nil
}

// Close ends the stream; what waits on it returns ErrClosed.
func (c *MessageConn) Close() { c.f.close() }
