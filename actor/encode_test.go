package actor_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
)

// Options.Encode lets a single-node test find messages that would fail between nodes.
func TestEncodedMessages(t *testing.T) {
	r := newRig(t, func(o *actor.Options) { o.Encode = true })
	ref := r.spawn("w", 1)
	n, err := add.Call(r.bounded(), ref, 3)
	wantErr(t, err, nil)
	want(t, "answer", n, 3)
	wantErr(t, note.Cast(t.Context(), ref, 4), nil)
	n, err = add.Call(r.bounded(), ref, 0)
	wantErr(t, err, nil)
	want(t, "after the cast", n, 34)
	act := doing{func(*actor.Context, *state) (int, error) { return 0, nil }}
	var wrong *actor.MessageError
	for _, err := range []error{tell.Cast(t.Context(), ref, act), func() error { _, err := do.Call(r.bounded(), ref, act); return err }()} {
		switch {
		case !errors.As(err, &wrong) || wrong.Answer:
			t.Errorf("sending a function returned %#v, want a MessageError about the message, not the answer", err)
		case !strings.Contains(err.Error(), "fn is set but not exported"):
			t.Errorf(`sending a function returned %q, want it to contain "fn is set but not exported"`, err)
		}
	}
	// The caller gets a copy of the reply.
	first, err := show.Call(r.bounded(), ref, true)
	wantErr(t, err, nil)
	if seen, ok := first.(map[int]int); !ok || seen != nil {
		t.Errorf("reply in an interface: %#v", first)
	}
	if _, err := show.Call(r.bounded(), ref, false); !errors.As(err, &wrong) || !wrong.Answer {
		t.Errorf("struct in an interface: %v", err)
	}
}

// Handler errors are distinct from delivery errors, even if the handler returns the delivery error
// of a nested call.
func TestHandlerAndDeliveryErrors(t *testing.T) {
	for _, encode := range []bool{false, true} {
		r := newRig(t, func(o *actor.Options) { o.Encode = encode })
		b := actor.Plain("plain", func() actor.Server { return sour{} })
		r.registry.Register(b)
		sp := r.spec("p", 1)
		sp.Behavior = "plain"
		wantErr(t, r.s.Spawn(sp), nil)
		r.wait("started p 1")
		for sends, want := range map[int]struct {
			answered bool
			is       error
		}{1: {true, nil}, 2: {true, actor.ErrTimeout}, 3: {false, actor.ErrUnhandled}, 4: {true, actor.ErrUnhandled}} {
			_, err := add.Call(r.bounded(), r.s.Ref("s", "p"), sends)
			var failed *actor.HandlerError
			var none *actor.NoAnswerError
			switch answered := errors.As(err, &failed); {
			case answered != want.answered:
				t.Errorf("encoded %t: Call(%d) returned %#v, want a HandlerError = %t",
					encode, sends, err, want.answered)
			case !answered && !errors.As(err, &none):
				t.Errorf("encoded %t: Call(%d) returned %#v, want a NoAnswerError", encode, sends, err)
			case want.is != nil && !errors.Is(err, want.is):
				t.Errorf("encoded %t: Call(%d) returned %#v, want it to wrap %v", encode, sends, err, want.is)
			}
		}
	}
}

// sour returns the requested error.
type sour struct{}

func (sour) Init(*actor.Context, actor.Args) error { return nil }
func (sour) HandleCall(_ *actor.Context, m actor.Message) (any, error) {
	return nil, []error{nil, errors.New("no"), actor.ErrTimeout, actor.ErrUnhandled, &actor.MessageError{Err: actor.ErrUnhandled}}[m.Value.(int)]
}
func (sour) HandleCast(*actor.Context, actor.Message) error { return nil }
func (sour) Terminate(*actor.Context, actor.Reason)         {}
