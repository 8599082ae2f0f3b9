package leader

import "errors"

// ErrStalled reported a leader that could neither commit nor transfer leadership.
//
// Deprecated: The node detects a stalled log, and [Driver.Run] never returns this error.
var ErrStalled = errors.New("the leader cannot commit or transfer leadership")

// Transfer asked the driver to give up leadership.
//
// Deprecated: The node detects a stalled log, and [Machine] never emits this action.
type Transfer struct{ Why string }

func (Transfer) leaderAction() {}
