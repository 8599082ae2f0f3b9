// Package argcheck lets a node ask a behavior whether it can decode arguments, without adding a method to the
// public API of package actor.
package argcheck

import (
	"encoding/json"
	"fmt"
)

// Holder gives a check to the behavior that embeds it. It has no exported fields or methods.
type Holder struct{ check func([]json.RawMessage) error }

// NewHolder returns a Holder for a function that decodes arguments and discards them.
func NewHolder(check func([]json.RawMessage) error) Holder { return Holder{check} }

func (h Holder) checkArgs(args []json.RawMessage) error { return h.check(args) }

// Check returns the error with which a behavior would fail to decode args. It returns nil if the behavior has no Holder.
func Check(behavior any, args []json.RawMessage) (err error) {
	defer func() {
		if p := recover(); p != nil { // as in a start, the application's UnmarshalJSON must not end the program
			err = fmt.Errorf("panic while decoding the arguments: %v", p)
		}
	}()
	if h, ok := behavior.(interface{ checkArgs([]json.RawMessage) error }); ok {
		return h.checkArgs(args)
	}
	return nil
}
