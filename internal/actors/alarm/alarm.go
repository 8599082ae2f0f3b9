// Package alarm defines how the alarms and durable messages of an actor are stored.
package alarm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/actors/ref"
)

// Alarm is a pending alarm, or a durable message if it has a recipient.
type Alarm struct {
	Name string    `json:"name"` // the names of durable messages ascend in the order of sending
	At   time.Time `json:"at"`
	To   ref.Ref   `json:"-"`
	Message
	Trace string `json:"trace,omitempty"` // the sender's trace context, which package actor bounds

	Attempts int       `json:"attempts,omitempty"` // failed deliveries
	Error    string    `json:"error,omitempty"`    // of the last one
	Retry    time.Time `json:"retry,omitzero"`     // replaces At after a failure

	size int // the result of Size, or 0
}

// Message is an encoded cast.
type Message struct {
	Type  string `json:"type"`
	Value []byte `json:"value"` // encoded with package wire
	// Version is the state version of the value's type. Earlier releases did not record it.
	Version *int `json:"version,omitempty"`
	// JSON is the value for a program whose type has changed. It is set only if Value cannot be converted.
	JSON json.RawMessage `json:"json,omitempty"`
}

// Send is a durable message for the cluster's queue.
type Send struct {
	Name string
	To   ref.Ref
	Data []byte // the Alarm as JSON
}

// Offer is a durable message from the cluster's queue; see lease.Offer.
type Offer struct {
	After    uint64
	From     ref.Key
	Data     []byte
	Failures int
}

// Result removes a durable message from the cluster's queue or, if Error is set, postpones it.
type Result struct {
	From  ref.Key
	Name  string
	Error string
}

// Split separates the durable messages, in the order of sending, from the alarms.
func Split(all []*Alarm) (alarms []*Alarm, sends []Send, err error) {
	for _, a := range all {
		if !a.IsMessage() {
			alarms = append(alarms, a)
			continue
		}
		fresh := *a
		fresh.Attempts, fresh.Error, fresh.Retry = 0, "", time.Time{}
		data, err := json.Marshal(&fresh)
		if err != nil {
			return nil, nil, err
		}
		sends = append(sends, Send{a.Name, a.To, data})
	}
	slices.SortFunc(sends, func(a, b Send) int { return strings.Compare(a.Name, b.Name) })
	return alarms, sends, nil
}

// IsMessage reports whether a is a durable message.
func (a *Alarm) IsMessage() bool { return !a.To.IsZero() }

// Due returns the time of the next attempt.
func (a *Alarm) Due() time.Time {
	if a.Retry.IsZero() {
		return a.At
	}
	return a.Retry
}

// Size returns an upper bound on the bytes that a adds to a commit, without the record of its failures, which gives way.
// It is 0 for nil. Calls must not be concurrent.
func (a *Alarm) Size() int {
	if a == nil {
		return 0
	}
	if a.size == 0 {
		encoded, _ := Encode([]*Alarm{{Name: a.Name, At: a.At, To: a.To, Message: a.Message, Trace: a.Trace}}) // a commit reports the error
		a.size = len(encoded)
	}
	return a.size
}

// Ready omits the durable messages that wait for an earlier one to the same recipient.
func Ready(alarms []*Alarm) (ready []*Alarm) {
	first := map[ref.Key]*Alarm{}
	for _, a := range alarms {
		if other := first[a.To.Key()]; a.IsMessage() && (other == nil || a.Name < other.Name) {
			first[a.To.Key()] = a
		}
	}
	for _, a := range alarms {
		if !a.IsMessage() || first[a.To.Key()] == a {
			ready = append(ready, a)
		}
	}
	return ready
}

// WakeAt returns when an actor with these alarms must be running, in Unix milliseconds.
func WakeAt(alarms []*Alarm) (at int64) {
	for i, a := range Ready(alarms) {
		if due := a.Due().UnixMilli(); i == 0 || due < at {
			at = due
		}
	}
	return at
}

// Encode encodes the alarms of an actor. The result is nil if there are none.
//
// A recipient follows the type after a space, which no message type contains. An earlier release thus
// preserves a durable message and refuses the child. It would ignore a new field, and deliver the
// message to its sender.
func Encode(alarms []*Alarm) ([]byte, error) {
	if len(alarms) == 0 {
		return nil, nil
	}
	values := make([]Alarm, len(alarms))
	for i, a := range alarms {
		if values[i] = *a; a.IsMessage() {
			to, err := json.Marshal(a.To)
			if err != nil {
				return nil, err
			}
			values[i].Type += " " + string(to)
		}
	}
	return json.Marshal(values)
}

// Decode is the inverse of Encode.
func Decode(b []byte) (alarms []*Alarm, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	var values []Alarm
	if err := json.Unmarshal(b, &values); err != nil {
		return nil, err
	}
	for i := range values {
		a := &values[i]
		if typ, to, ok := strings.Cut(a.Type, " "); ok {
			a.Type = typ
			if err := json.Unmarshal([]byte(to), &a.To); err != nil {
				return nil, fmt.Errorf("recipient of %q: %w", a.Name, err)
			}
		}
		alarms = append(alarms, a)
	}
	return alarms, nil
}

// Failing returns the first encoded alarm that has failed at least the given number of times, or nil.
func Failing(b []byte, attempts int) *Alarm {
	if !bytes.Contains(b, []byte(`"attempts"`)) { // most have never failed, and need not be decoded
		return nil
	}
	alarms, _ := Decode(b) // the actor reports damage
	for _, a := range alarms {
		if a.Attempts >= attempts {
			return a
		}
	}
	return nil
}

// CancelType is the call that makes a running actor cancel the alarm whose name is its value.
const CancelType = "actor.cancel_alarm"
