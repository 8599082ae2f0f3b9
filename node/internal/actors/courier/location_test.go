package courier_test

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/test/await"
)

// Local and remote messages behave identically.

var errEmpty = errors.New("the drawer is empty")

// odd is a value that cannot be sent to another node.
type odd struct {
	N      any
	secret int
}

var (
	fail  = actor.DefineCall[string, int]("clerk.fail")
	alien = actor.DefineCall[int, int]("clerk.alien")
	echo  = actor.DefineCall[odd, odd]("clerk.echo")
)

// resultHandlers registers a handler for each kind of result.
func resultHandlers(b *actor.Typed[*clerk]) {
	actor.OnCall(b, fail, func(_ *actor.Context, _ *clerk, how string) (int, error) {
		switch how {
		case "panic":
			panic("out of ink")
		case "exit":
			runtime.Goexit()
		case "busy":
			return 0, fmt.Errorf("asked a colleague: %w", actor.ErrBusy)
		}
		return 0, errEmpty
	})
	actor.OnCall(b, echo, func(_ *actor.Context, _ *clerk, o odd) (odd, error) {
		if o.N == "odd" {
			o.secret = 1
		}
		return o, nil
	})
}

func TestRule_S61_LocalAndRemoteErrorsMatch(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	for _, at := range []*host{a, b} {
		ref := at.system.Ref("s", "w")
		var failed *actor.HandlerError
		var none *actor.NoAnswerError
		_, err := fail.Call(bounded(t), ref, "empty")
		if !errors.As(err, &failed) || errors.As(err, &none) || err.Error() != errEmpty.Error() || failed.Node != "b" || failed.Key != ref.Key() || failed.Type != "clerk.fail" {
			t.Errorf("%s: handler error: %#v", at.name, err)
		}
		if _, err = fail.Call(bounded(t), ref, "busy"); !errors.As(err, &failed) || !errors.Is(err, actor.ErrBusy) {
			t.Errorf("%s: error from a nested call: %#v", at.name, err)
		}
		var panicked *actor.PanicError
		if _, err = fail.Call(bounded(t), ref, "panic"); !errors.As(err, &panicked) || !errors.As(err, &none) || !none.Begun || errors.As(err, &failed) {
			t.Errorf("%s: a panic: %#v", at.name, err)
		}
		await.True(t, "it has ended", func() bool { return b.system.Stats().Actors == 0 })
		b.run("w", at.next())
		var wrong *actor.MessageError
		if _, err = alien.Call(bounded(t), ref, 1); !errors.As(err, &wrong) || !errors.As(err, &none) || none.Begun || !errors.Is(err, actor.ErrUnhandled) {
			t.Errorf("%s: no handler: %#v", at.name, err)
		}
		if _, err = add.Call(bounded(t), ref.PinnedTo(1), 1); !errors.As(err, &none) || !errors.Is(err, actor.ErrStale) {
			t.Errorf("%s: a former incarnation: %#v", at.name, err)
		}
	}
}

func TestRule_S61_LocalAndRemoteValuesMatch(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	for _, at := range []*host{a, b} {
		ref := at.system.Ref("s", "w")
		for _, v := range []any{1, 2.5, "x", []string{"a"}, map[string]any{"n": int64(3)}, time.Second, nil} {
			if got, err := echo.Call(bounded(t), ref, odd{N: v}); err != nil || !reflect.DeepEqual(got.N, v) {
				t.Errorf("%s: %T %v came back as %T %v, %v", at.name, v, v, got.N, got.N, err)
			}
		}
	}
	var wrong *actor.MessageError
	far := a.system.Ref("s", "w")
	if _, err := echo.Call(bounded(t), far, odd{secret: 1}); !errors.As(err, &wrong) || wrong.Answer || !strings.Contains(err.Error(), "secret is set but not exported") {
		t.Errorf("lossy request: %v", err)
	}
	if _, err := echo.Call(bounded(t), far, odd{N: "odd"}); !errors.As(err, &wrong) || !wrong.Answer || !strings.Contains(err.Error(), "secret is set but not exported") {
		t.Errorf("lossy reply: %v", err)
	}
}

// A full mailbox returns ErrBusy to local and remote senders, and all queued messages are handled.
func TestRule_S61_FullMailboxIsBusyLocallyAndRemotely(t *testing.T) {
	a, b := pair(t)
	b.run("small", 1)
	for round, at := range []*host{a, b, a} {
		ref := at.system.Ref("s", "small")
		before, err := notes.Call(bounded(t), ref, struct{}{})
		if err != nil {
			t.Fatal(err)
		}
		held := make(chan error)
		go func() { _, err := hold.Call(bounded(t), ref, 1); held <- err }()
		<-b.began
		queued := 0
		for i := range 1000 {
			switch err := note.Cast(t.Context(), ref, i); {
			case err == nil:
				queued++
			case !errors.Is(err, actor.ErrBusy):
				t.Fatal(err)
			}
		}
		if queued != smallMailbox {
			t.Errorf("round %d, from %s: %d were queued", round, at.name, queued)
		}
		b.letGo <- struct{}{}
		if err := <-held; err != nil {
			t.Error(err)
		}
		var after []int
		await.True(t, "room for a call", func() bool {
			after, err = notes.Call(bounded(t), ref, struct{}{})
			return !errors.Is(err, actor.ErrBusy)
		})
		if err != nil || len(after)-len(before) != queued {
			t.Errorf("round %d, from %s: of %d that were queued %d were handled, %v", round, at.name, queued, len(after)-len(before), err)
		}
	}
	if n := a.courier.Stats().Lost + b.courier.Stats().Lost + b.system.Stats().Lost; n != 0 {
		t.Errorf("%d were lost", n)
	}
}

var incarnations atomic.Uint64

// next returns an incarnation newer than all previous ones.
func (h *host) next() actor.Incarnation { return actor.Incarnation(100 + incarnations.Add(1)) }
