package actor_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
)

type hidden struct{ n int }

type exported struct {
	N int `json:"n,omitempty"`
}

type migrating struct{}

func (*migrating) UnmarshalJSON([]byte) error { return nil }

func TestCheckpointRejectsStateThatWouldBeLost(t *testing.T) {
	type mixed struct {
		exported
		cache int
	}
	r := newRig(t, withStore)
	w := r.spawn("w", 1)
	for value, rejected := range map[any]bool{
		hidden{1}: true, new(&hidden{1}): true, struct{ hidden }{hidden{1}}: true,
		hidden{}: false, mixed{cache: 1}: false, time.Now(): false, nil: false,
	} {
		_, err := r.run(w, func(c *actor.Context, _ *state) (int, error) { return 0, c.Checkpoint(value) })
		if (err != nil) != rejected {
			t.Errorf("%#v: %v", value, err)
		}
	}
}

func TestRestoredChecksKeys(t *testing.T) {
	for _, c := range []struct {
		checkpoint string
		into       any
		want       string // in the error or the log
	}{
		{`{"old":1}`, &exported{}, "no field matches old"},
		{`{"old":1}`, new(*exported), "no field matches old"},
		{`{"n":1}`, &hidden{}, "no field matches n"},
		{`{"n":1,"old":1}`, &exported{}, "keys=old"},
		{`{"N":1}`, &struct{ exported }{}, ""},
		{`{}`, &exported{}, ""},
		{`{"old":1}`, &migrating{}, ""},
		{`{"old":1}`, &map[string]int{}, ""},
	} {
		var out strings.Builder
		r := newRig(t, func(o *actor.Options) { o.Logger = slog.New(slog.NewTextHandler(&out, nil)) })
		spec := r.spec("w", 1)
		spec.State = []byte(c.checkpoint)
		wantErr(t, r.s.Spawn(spec), nil)
		if _, err := r.run(r.s.Ref("s", "w"), func(ctx *actor.Context, _ *state) (int, error) { ctx.Restored(c.into); return 0, nil }); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s into %T: got %q, want %q", c.checkpoint, c.into, got, c.want)
		}
	}
}
