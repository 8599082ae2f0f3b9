package courier

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/rpc"
)

// Frame types from sender to receiver. The type is the first byte of a frame.
const (
	frameChild         = 1 // assigns the next child number
	frameType          = 2 // assigns the next message type number
	frameReset         = 3 // resets both numberings
	frameAge           = 4 // microseconds that the batch spent in the send queue
	frameCast          = 5
	frameCall          = 6
	frameCancel        = 7  // id of a call whose caller has given up
	frameWindowRequest = 8  // requests a window update for a child
	frameReserve       = 9  // child number; see reservation.go
	frameRelease       = 10 // key, incarnation
	frameTrace         = 11 // trace context of the next cast or call
)

// Frame types from receiver to sender.
const (
	frameReply    = 1
	frameMissed   = 2 // the child does not run there
	frameWindow   = 3
	frameReserved = 4 // key, incarnation or 0, mailbox size
	frameRevoke   = 5 // key, incarnation
)

var errFrame = errors.New("malformed message frame")

// frame decodes one frame. After an error, all reads return zero values.
type frame struct {
	b   []byte
	bad bool
}

func (p *frame) byte() byte {
	if len(p.b) == 0 {
		p.bad = true
		return 0
	}
	c := p.b[0]
	p.b = p.b[1:]
	return c
}

func (p *frame) uint() uint64 {
	if b := p.b; len(b) > 0 && b[0] < 0x80 { // common case
		p.b = b[1:]
		return uint64(b[0])
	}
	return p.long()
}

func (p *frame) long() uint64 {
	n, size := binary.Uvarint(p.b)
	if size <= 0 {
		p.bad, p.b = true, nil
		return 0
	}
	p.b = p.b[size:]
	return n
}

// text reads a length-prefixed byte string that aliases the frame.
func (p *frame) text() []byte {
	n := p.uint()
	if n > uint64(len(p.b)) {
		p.bad, p.b = true, nil
		return nil
	}
	t := p.b[:n:n]
	p.b = p.b[n:]
	return t
}

func (p *frame) key() actor.Key {
	return actor.Key{Supervisor: string(p.text()), Child: string(p.text())}
}

// age reads the queueing delay of a batch.
func (p *frame) age() time.Duration {
	if len(p.b) < 4 {
		p.bad = true
		return 0
	}
	us := binary.BigEndian.Uint32(p.b)
	p.b = p.b[4:]
	return time.Duration(us) * time.Microsecond
}

// end returns an error if a read failed or bytes remain.
func (p *frame) end() error {
	if p.bad || len(p.b) > 0 {
		return errFrame
	}
	return nil
}

// appendFrame appends a frame with the body produced by the callback.
func appendFrame(b []byte, body func([]byte) []byte) []byte {
	at := len(b)
	b = body(rpc.BeginParcel(b))
	rpc.EndParcel(b, at)
	return b
}

func appendText[T ~string | ~[]byte](b []byte, t T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(t))), t...)
}

func appendKey(b []byte, k actor.Key) []byte { return appendText(appendText(b, k.Supervisor), k.Child) }

// value is an encoded message or reply.
type value struct{ wire, json []byte }

// Value encodings.
const (
	isWire = 1 << iota
	isJSON
)

func (v value) size() int { return len(v.wire) + len(v.json) }

// appendTo appends v as the last field of a frame.
func (v value) appendTo(b []byte) []byte {
	if v.json == nil {
		return append(append(b, isWire), v.wire...)
	}
	return append(append(b, isJSON), v.json...)
}

// value reads the last field of a frame. Unlike a struct, its results stay in registers.
func (p *frame) value() (wire, json []byte) {
	switch p.byte() {
	case isWire:
		wire = p.b
	case isJSON:
		json = p.b
	case isWire | isJSON: // from a node of format 10 or 11, until its first stream to this node is open
		wire = p.text()
		json = p.b
	default:
		p.bad = true
	}
	p.b = nil
	return wire, json
}

// request is a cast or call frame.
type request struct {
	id         uint64 // 0 = cast
	child, typ uint64
	inc        actor.Incarnation
	left       time.Duration // call timeout, relative to the start of the batch; 0 = none
	chain      []actorhost.Hop
	trace      string // from the preceding frameTrace
	value
}

func (m *request) appendTo(b []byte) []byte {
	if m.id == 0 {
		b = append(b, frameCast)
	} else {
		b = binary.AppendUvarint(append(b, frameCall), m.id)
	}
	b = binary.AppendUvarint(b, m.child)
	b = binary.AppendUvarint(b, m.typ)
	b = binary.AppendUvarint(b, uint64(m.inc))
	if m.id != 0 {
		b = binary.AppendUvarint(b, uint64(m.left/time.Microsecond))
		b = binary.AppendUvarint(b, uint64(len(m.chain)))
		for _, h := range m.chain {
			b = binary.AppendUvarint(appendKey(b, h.Key), uint64(h.Incarnation))
		}
	}
	return m.value.appendTo(b)
}

// request reads the body of a frameCast or frameCall.
func (p *frame) request(call bool, m *request) {
	if call {
		m.id = p.uint()
		p.bad = p.bad || m.id == 0
	}
	m.child, m.typ, m.inc = p.uint(), p.uint(), actor.Incarnation(p.uint())
	if call {
		m.left = time.Duration(min(p.uint(), maxLeft)) * time.Microsecond
		for n := p.uint(); n > 0 && !p.bad; n-- {
			m.chain = append(m.chain, actorhost.Hop{Key: p.key(), Incarnation: actor.Incarnation(p.uint())})
		}
	}
	m.wire, m.json = p.value()
}

// maxLeft is a year in microseconds.
const maxLeft = uint64(365 * 24 * time.Hour / time.Microsecond)

// answer is the result of a call.
type answer struct {
	id      uint64
	verdict rpc.Verdict
	value   // set for VerdictReply; other verdicts use the fields below
	text    string
	stack   string // a panic's stack, or the space-separated actor.ErrorNames of a handler's error
	// cause is the result of actor.CauseOf.
	cause uint8
}

func (a *answer) appendTo(b []byte) []byte {
	b = append(binary.AppendUvarint(append(b, frameReply), a.id), byte(a.verdict))
	if a.verdict == rpc.VerdictReply {
		return a.value.appendTo(b)
	}
	return appendText(appendText(append(b, a.cause), a.text), a.stack)
}

// answer reads what follows frameReply.
func (p *frame) answer() (a answer) {
	a.id, a.verdict = p.uint(), rpc.Verdict(p.byte())
	if a.verdict == rpc.VerdictReply {
		a.wire, a.json = p.value()
		return a
	}
	a.cause, a.text, a.stack = p.byte(), string(p.text()), string(p.text())
	return a
}

// maxNames limits the children and types registered on a stream before the numbering is reset.
const maxNames = 64 << 10
