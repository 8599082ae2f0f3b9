package courier

import (
	"encoding/binary"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actorhost"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Older nodes exchange CBOR Messages and Answers with JSON values. This file converts them to and
// from frames.

// oldStream is an outgoing stream to a legacy peer.
type oldStream struct {
	*rpc.MessageConn
	children []actor.Key // by their numbers
	types    []string
}

// Write implements stream.
func (s *oldStream) Write(frames []byte) error {
	var m rpc.Messages
	var age time.Duration
	for len(frames) > 0 {
		var p frame
		p.b, frames = rpc.CutParcel(frames)
		switch what := p.byte(); what {
		case frameChild:
			s.children = append(s.children, p.key())
		case frameType:
			s.types = append(s.types, string(p.b))
		case frameReset:
			s.children, s.types = nil, nil
		case frameAge:
			age = p.age()
		case frameCancel:
			m.Cancels = append(m.Cancels, p.uint())
		case frameCast, frameCall:
			var l request
			p.request(what == frameCall, &l)
			old := rpc.Message{ID: l.id, Key: sup.KeyOf(s.children[l.child]), Inc: uint64(l.inc), Type: s.types[l.typ], Value: l.json}
			if l.json == nil { // from a typed client; the peer would read a missing value as null
				old.Value = []byte("unsupported encoding")
			}
			if l.left > 0 {
				if old.Left = int64(l.left - age); old.Left <= 0 {
					continue // its caller is about to give up
				}
			}
			for _, h := range l.chain {
				old.Chain = append(old.Chain, rpc.Hop{Key: sup.KeyOf(h.Key), Inc: uint64(h.Incarnation)})
			}
			m.Messages = append(m.Messages, old)
		}
	}
	_, err := s.Send(m)
	return err
}

// Next implements stream.
func (s *oldStream) Next() (frames []byte, err error) {
	a, err := s.RecvAnswers()
	if err != nil {
		return nil, err
	}
	for _, old := range a.Answers {
		new := answer{id: old.ID, verdict: old.Verdict, text: old.Text, stack: old.Stack}
		if old.Verdict == rpc.VerdictReply {
			new.json = append([]byte{}, old.Value...)
		}
		if old.Unhandled {
			new.cause = actor.CauseOf(actor.ErrUnhandled)
		}
		frames = appendFrame(frames, new.appendTo)
	}
	for _, k := range a.Missed {
		frames = appendFrame(frames, func(b []byte) []byte { return appendKey(append(b, frameMissed), actorKey(k)) })
	}
	return frames, nil
}

// oldSender is an incoming stream from a legacy peer.
type oldSender struct{ *rpc.MessageConn }

// Write implements stream.
func (s *oldSender) Write(frames []byte) error {
	var a rpc.Answers
	for len(frames) > 0 {
		var p frame
		p.b, frames = rpc.CutParcel(frames)
		switch p.byte() {
		case frameReply:
			new := p.answer()
			a.Answers = append(a.Answers, rpc.Answer{ID: new.id, Verdict: new.verdict, Value: new.json, Text: new.text, Stack: new.stack,
				Unhandled: new.verdict == rpc.VerdictMessage && actor.Cause(new.cause) == actor.ErrUnhandled})
		case frameMissed:
			a.Missed = append(a.Missed, sup.KeyOf(p.key()))
		}
	}
	return s.Answer(a)
}

// Next implements stream. It registers the child and type again before every message.
func (s *oldSender) Next() (frames []byte, err error) {
	m, err := s.Recv()
	if err != nil {
		return nil, err
	}
	for _, old := range m.Messages {
		l := request{
			id: old.ID, inc: actor.Incarnation(old.Inc), left: time.Duration(old.Left),
			value: value{json: append([]byte{}, old.Value...)},
		}
		if old.ID != 0 {
			l.left = max(l.left, time.Microsecond)
		}
		for _, h := range old.Chain {
			l.chain = append(l.chain, actorhost.Hop{Key: actorKey(h.Key), Incarnation: actor.Incarnation(h.Inc)})
		}
		frames = appendFrame(frames, func(b []byte) []byte { return append(b, frameReset) })
		frames = appendFrame(frames, func(b []byte) []byte { return appendKey(append(b, frameChild), actorKey(old.Key)) })
		frames = appendFrame(frames, func(b []byte) []byte { return append(append(b, frameType), old.Type...) })
		frames = appendFrame(frames, l.appendTo)
	}
	for _, id := range m.Cancels {
		frames = appendFrame(frames, func(b []byte) []byte { return binary.AppendUvarint(append(b, frameCancel), id) })
	}
	return frames, nil
}

func actorKey(k sup.Key) actor.Key {
	return actor.Key{Supervisor: string(k.Supervisor), Child: string(k.Child)}
}
