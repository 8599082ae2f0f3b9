package actor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/supnode/supnode/internal/actors/wire"
)

// Message is a typed message as a plain behavior receives it. Value is the sender's Go value, or a
// json.RawMessage if the message arrived as JSON.
type Message struct {
	def   *definition
	Value any
}

// Type returns the name of the message type.
func (m Message) Type() string { return m.def.name }

// JSON returns the value encoded as JSON.
func (m Message) JSON() (json.RawMessage, error) {
	if raw, ok := m.Value.(json.RawMessage); ok {
		return raw, nil
	}
	raw, err := json.Marshal(m.Value)
	if err != nil {
		return nil, fmt.Errorf("cannot encode %s as JSON: %w", m.def.name, err)
	}
	return raw, nil
}

// Append appends the wire encoding of the value to b. It fails if the value would not arrive
// intact.
func (m Message) Append(b []byte) ([]byte, error) {
	b, err := m.def.codec.Append(b, m.Value)
	if err != nil {
		err = fmt.Errorf("cannot encode the message: %w", err)
	}
	return b, err
}

// asReceived returns m as a local recipient gets it. With Options.Encode, that is as if it came from another node.
func (s *System) asReceived(m Message) (Message, error) {
	if !s.o.Encode {
		return s.bound(m, false), nil
	}
	b, err := m.Append(nil)
	if err == nil {
		m.Value, err = m.def.read(b)
	}
	return s.bound(m, true), err
}

// definition describes a message type created by DefineCall or DefineCast.
type definition struct {
	name   string
	id     int // index into the handlers of a behavior
	call   bool
	value  reflect.Type
	codec  wire.Codec
	decode func(json.RawMessage) (any, error)
	read   func([]byte) (any, error)        // decodes the output of Append
	reader func() func([]byte) (any, error) // optional; returns a faster read for one goroutine

	holdsRefs, replyHoldsRefs bool // see bind.go

	internal bool   // this package sends it, and recognizes it by the address of its definition
	trace    string // see withTrace
}

var definitions atomic.Int64 // number of definitions

// byName indexes cast and call definitions by name. Conflicting names map to nil.
var byName [2]sync.Map

// defined returns the definition of a message type, or nil if it is unknown or ambiguous.
func defined(name string, call bool) *definition {
	d, _ := byName[index(call)].Load(name)
	known, _ := d.(*definition)
	return known
}

func index(call bool) int {
	if call {
		return 1
	}
	return 0
}

// MaxNameBytes is the maximum length of a behavior or message type name.
const MaxNameBytes = 128

func define[Q any](name string, call bool) *definition {
	if why := badName(name); why != "" {
		panic(fmt.Sprintf("actor: invalid message name %q: %s", name, why))
	}
	d := &definition{
		name: name, id: int(definitions.Add(1)) - 1, call: call, value: reflect.TypeFor[Q](), codec: wire.Of(reflect.TypeFor[Q]()),
		internal: strings.HasPrefix(name, "actor."), holdsRefs: holdsRefs(reflect.TypeFor[Q]()),
		decode: func(raw json.RawMessage) (any, error) {
			var v Q
			err := decodeStrict(raw, &v)
			return v, err
		},
	}
	d.reader = func() func([]byte) (any, error) {
		var none Q
		into := new(Q) // reused to save an allocation
		at := reflect.ValueOf(into).Elem()
		return func(b []byte) (any, error) {
			err := d.codec.ReadValue(b, at)
			v := any(*into)
			*into = none
			return v, err
		}
	}
	readers := sync.Pool{New: func() any { return d.reader() }}
	d.read = func(b []byte) (any, error) {
		read := readers.Get().(func([]byte) (any, error))
		v, err := read(b)
		readers.Put(read)
		return v, err
	}
	if other, taken := byName[index(call)].LoadOrStore(name, d); taken &&
		(other.(*definition) == nil || other.(*definition).value != d.value) {
		byName[index(call)].Store(name, (*definition)(nil))
	}
	return d
}

// mustDefine panics when a message was not made by DefineCall or DefineCast.
func mustDefine(d *definition) {
	if d == nil {
		panic("actor: message type was not created with DefineCall or DefineCast")
	}
}

func badName(name string) string {
	switch {
	case name == "":
		return "name is empty"
	case len(name) > MaxNameBytes:
		return fmt.Sprintf("name is longer than %d bytes", MaxNameBytes)
	case !utf8.ValidString(name):
		return "name is not valid UTF-8"
	}
	for _, r := range name {
		if unicode.IsControl(r) || unicode.IsSpace(r) {
			return "name contains a space or a control character"
		}
	}
	return ""
}

// CallMessage is a message type with request Q and reply R. Create one with [DefineCall].
type CallMessage[Q, R any] struct{ def *definition }

// DefineCall defines a request-reply message type, usually as a package variable. Other nodes, the
// HTTP API and the CLI identify the type by name. DefineCall panics if the name is invalid.
//
// See the package documentation for the values that can be sent.
func DefineCall[Q, R any](name string) CallMessage[Q, R] {
	d := define[Q](name, true)
	d.replyHoldsRefs = holdsRefs(reflect.TypeFor[R]())
	return CallMessage[Q, R]{d}
}

// Name returns the name of the message type.
func (t CallMessage[Q, R]) Name() string { return t.def.name }

// Call sends q to a child and waits for the reply. If ctx has no deadline, DefaultCallTimeout
// applies. Call waits for a child that is starting, restarting or moving. The handler runs at most
// once.
//
// If the handler returns an error, Call returns a [*HandlerError]. Otherwise the error is
// context.Canceled or matches [*NoAnswerError].
//
// In a handler, pass the handler's Context or one derived from it, so that a call back to a waiting
// caller fails with ErrDeadlock. Two actors that call each other independently at the same time are
// not detected; those calls time out.
func (t CallMessage[Q, R]) Call(ctx context.Context, to Ref, q Q) (R, error) {
	mustDefine(t.def)
	if to.Starts() {
		return t.callOrStart(ctx, to, q)
	}
	var none R
	s, sl, caller, err := resolve(ctx, &to)
	if err != nil {
		return none, err
	}
	_, inc := to.Aim()
	m := Message{t.def, q}.withTrace(injectTrace(ctx))
	if s.o.Encode || t.def.holdsRefs {
		if m, err = s.asReceived(m); err != nil {
			return none, s.notSent(sl, m, err)
		}
	}
	from := caller.handler
	if from != nil {
		from.beginCall(sl)
		defer from.endCall(sl)
	}
	if s.sendsOnce(caller) {
		return callOnce[R](ctx, sl, inc, caller, m)
	}
	for {
		v, err := s.call(ctx, sl, inc, from, m)
		if err == errElsewhere {
			if r, here, err := callRemote[R](ctx, s, sl, inc, from, m); !here {
				return r, err
			}
			continue // it runs here
		}
		if s.o.Encode && err == nil {
			var r R
			if err := wire.Read(v.([]byte), &r); err != nil {
				return none, &MessageError{Node: s.o.Node, Key: sl.key, Type: t.def.name, Answer: true, Err: err}
			}
			s.bindReply(m, &r)
			return r, nil
		}
		r, ok := v.(R)
		if err == nil && !ok && v != nil {
			err = &MessageError{
				Node: s.o.Node, Key: sl.key, Type: t.def.name, Answer: true,
				Err: fmt.Errorf("reply has type %T, expected %s", v, reflect.TypeFor[R]()),
			}
		}
		return r, err
	}
}

// CastMessage is a one-way message type. Create one with [DefineCast].
type CastMessage[Q any] struct{ def *definition }

// DefineCast defines a one-way message type. See [DefineCall].
func DefineCast[Q any](name string) CastMessage[Q] { return CastMessage[Q]{define[Q](name, false)} }

// Name returns the name of the message type.
func (t CastMessage[Q]) Name() string { return t.def.name }

// With returns a message for use with a timer, an alarm or [Send]: c.After(time.Minute, Remind.With(x)).
func (t CastMessage[Q]) With(q Q) Message {
	mustDefine(t.def)
	return Message{t.def, q}
}

// Cast sends q to a child without waiting for it to be handled. A nil error means that the message
// is queued, in the mailbox or for the child's node. Errors match [*NoAnswerError] and mean that it
// was not queued.
//
// Cast blocks only to look up the child, to activate a passive child, and to ask another node for
// mailbox space, which it always does before its first cast to an incarnation.
func (t CastMessage[Q]) Cast(ctx context.Context, to Ref, q Q) error {
	mustDefine(t.def)
	if to.Starts() {
		return t.castOrStart(ctx, to, q)
	}
	s, sl, from, err := resolve(ctx, &to)
	if err != nil {
		return err
	}
	_, inc := to.Aim()
	m := Message{t.def, q}.withTrace(injectTrace(ctx))
	if s.o.Encode || t.def.holdsRefs {
		if m, err = s.asReceived(m); err != nil {
			return s.notSent(sl, m, err)
		}
	}
	if s.sendsOnce(from) {
		_, err := s.sendOnce(ctx, sl, inc, from, m)
		return err
	}
	return s.cast(ctx, sl, inc, from, m)
}

// notSent wraps an encoding error.
func (s *System) notSent(sl *slot, m Message, err error) error {
	return &MessageError{Node: s.o.Node, Key: sl.key, Type: m.def.name, Err: err}
}

// decodeStrict reads exactly one JSON value; unknown fields are errors. An absent value is null.
func decodeStrict(raw json.RawMessage, into any) error {
	if len(bytes.TrimSpace(raw)) == 0 {
		raw = json.RawMessage("null")
	}
	if bytes.IndexByte(raw, '{') < 0 && json.Unmarshal(raw, into) == nil {
		return nil // it has no fields to check, and a Decoder allocates kilobytes
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return typeMismatch{wrong}
		}
		return err
	}
	if len(bytes.Trim(raw[d.InputOffset():], " \t\r\n")) > 0 {
		return errors.New("unexpected data after the JSON value")
	}
	return nil
}
