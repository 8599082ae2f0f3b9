package rpc

import sup "github.com/supnode/supnode/supervisor"

// Messages is a batch of actor messages for a node that does not support binary frames.
type Messages struct {
	Messages []Message `cbor:"1,keyasint,omitempty"`
	Cancels  []uint64  `cbor:"2,keyasint,omitempty"` // calls whose callers have given up
}

// Message is a call or a cast.
type Message struct {
	ID    uint64  `cbor:"1,keyasint,omitempty"` // of a call, unique on the stream; 0 = cast
	Key   sup.Key `cbor:"2,keyasint"`
	Inc   uint64  `cbor:"3,keyasint,omitempty"` // the pinned incarnation; 0 = any
	Type  string  `cbor:"4,keyasint"`
	Value []byte  `cbor:"5,keyasint,omitempty"` // JSON
	Left  int64   `cbor:"6,keyasint,omitempty"` // of a call: ns until its caller gives up; clocks are not compared
	Chain []Hop   `cbor:"7,keyasint,omitempty"` // the caller and the actors waiting for it, nearest first
}

// Hop is an actor that waits for an answer.
type Hop struct {
	Key sup.Key `cbor:"1,keyasint"`
	Inc uint64  `cbor:"2,keyasint"`
}

// Answers is a batch of replies to Messages.
type Answers struct {
	Answers []Answer `cbor:"1,keyasint,omitempty"`
	// Missed lists the targets of casts that were not running on the node.
	Missed []sup.Key `cbor:"2,keyasint,omitempty"`
}

// Verdict is the outcome of an actor call.
type Verdict uint8

// The verdicts. From VerdictUndelivered up to VerdictStale no handler has seen the call.
const (
	VerdictReply       Verdict = 0
	VerdictUndelivered Verdict = 1 // the child does not run on this node; locate it again
	VerdictBusy        Verdict = 2
	VerdictDeadlock    Verdict = 3
	VerdictMessage     Verdict = 4 // invalid type or value; Text is the reason, and Unhandled is set if there is no handler
	VerdictClosed      Verdict = 5 // the node is not running actors
	VerdictStale       Verdict = 6
	VerdictTimeout     Verdict = 7
	VerdictUnknown     Verdict = 8
	VerdictFailed      Verdict = 9  // Text is the handler's error
	VerdictPanic       Verdict = 10 // Text is the panic's value
	VerdictAnswer      Verdict = 11 // the reply could not be encoded; Text is the reason
)

// Worked reports whether a handler may have processed the call.
func (v Verdict) Worked() bool { return v == VerdictReply || v >= VerdictTimeout }

// Answer is the reply to one call.
type Answer struct {
	ID        uint64  `cbor:"1,keyasint"`
	Verdict   Verdict `cbor:"2,keyasint,omitempty"`
	Value     []byte  `cbor:"3,keyasint,omitempty"` // JSON
	Text      string  `cbor:"4,keyasint,omitempty"`
	Stack     string  `cbor:"5,keyasint,omitempty"` // of a panic
	Unhandled bool    `cbor:"6,keyasint,omitempty"`
}
