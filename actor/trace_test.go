package actor_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
)

// pathTracer's trace context is the list of message types that led to a handler.
type pathTracer struct{ ended chan string }

type pathKey struct{}

func pathOf(ctx context.Context) string {
	path, _ := ctx.Value(pathKey{}).(string)
	return path
}

func (pathTracer) Inject(ctx context.Context, carrier map[string]string) {
	carrier["path"], carrier["baggage"] = pathOf(ctx), strings.Repeat("x", 8<<10)
}

func (p pathTracer) Start(c *actor.Context, typ string, carrier map[string]string) (context.Context, func(error)) {
	path := carrier["path"] + carrier["baggage"] + " & " + typ
	return context.WithValue(c, pathKey{}, path), func(err error) { p.ended <- fmt.Sprint(path, ": ", err) }
}

func TestTraceBelongsToOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan string, 10)
		actor.SetTracer(pathTracer{ended})
		defer actor.SetTracer(nil)
		r := newRig(t)
		spec := r.spec("w", 1)
		spec.Secrets = map[string][]byte{"password": []byte("correct horse")}
		want(t, "spawn", r.s.Spawn(spec), nil)
		w, ctx := r.s.Ref("s", "w"), context.WithValue(t.Context(), pathKey{}, "root")

		var first *actor.Context
		do.Call(ctx, w, doing{func(c *actor.Context, _ *state) (int, error) {
			first = c
			_, err := add.Call(c, w, 1)
			want(t, "call to itself", errors.Is(err, actor.ErrDeadlock), true)
			c.Go(func(ctx context.Context) error { _, err := add.Call(ctx, w, 1); return err })
			c.After(time.Second, note.With(1))
			return 0, nil
		}})
		want(t, "call", <-ended, "root & test.do: <nil>")
		want(t, "background work", <-ended, "root & test.do & test.add: <nil>")
		want(t, "timer", <-ended, " & test.note: <nil>")
		want(t, "a context that outlives its handler", pathOf(first), "root & test.do")

		r.run(w, func(*actor.Context, *state) (int, error) { return 0, errors.New("denied: correct horse") })
		if got := <-ended; !strings.HasPrefix(got, " & test.do: denied: ") || strings.Contains(got, "horse") {
			t.Errorf("an error with a secret: %q", got)
		}
		r.run(w, func(c *actor.Context, _ *state) (int, error) {
			c.Stop(nil)
			want(t, "context of a stopping actor", c.Err(), context.Canceled)
			panic("broken")
		})
		want(t, "panic", <-ended, " & test.do: the handler panicked")
	})
}
