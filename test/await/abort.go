package await

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
)

// ErrAborted is the cause of a [Context] that has ended.
var ErrAborted = errors.New("the test was aborted")

// abortables maps the name of a running test to its *abortable.
var abortables sync.Map

type abortable struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// Abortable returns a function that fails t from any goroutine, until the cleanup of t has ended. Unlike
// t.Error, it also ends the waits of t and its subtests, which would otherwise last until their timeouts.
func Abortable(t testing.TB) (abort func(error)) {
	a := new(abortable)
	a.ctx, a.cancel = context.WithCancelCause(Context(t))
	if earlier, exists := abortables.LoadOrStore(t.Name(), a); exists {
		a.cancel(nil)
		a = earlier.(*abortable)
	} else {
		t.Cleanup(func() { abortables.Delete(t.Name()) })
	}
	return func(err error) {
		t.Error(err)
		a.cancel(ErrAborted)
	}
}

// Context returns a context that ends when t or one of its parents is aborted. During the cleanup of t,
// which must be able to finish its work, it returns a context that never ends.
func Context(t testing.TB) context.Context {
	if t.Context().Err() != nil {
		return context.Background()
	}
	for name := t.Name(); name != ""; name = name[:max(0, strings.LastIndexByte(name, '/'))] {
		if a, ok := abortables.Load(name); ok {
			return a.(*abortable).ctx
		}
	}
	return context.Background()
}
