package monitor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
)

func TestWatcherSkipsOldEventsAndBridgesGaps(t *testing.T) {
	for once, want := range map[bool]string{
		false: "up 5, down 5 error, down 6 error in init, up 7, down 7 gone, up 9",
		true:  "up 5, down 5 error",
	} {
		var got []string
		w := &watcher{once: once, up: func(inc actor.Incarnation) { got = append(got, fmt.Sprint("up ", inc)) }}
		w.down = func(e actor.Exit) {
			got = append(got, fmt.Sprint("down ", e.Incarnation, " ", e.Reason, map[bool]string{true: " in init"}[e.InitFailed]))
		}
		event := func(typ sup.EventType, inc uint64) {
			w.apply(sup.Event{Type: typ, Incarnation: inc, Reason: "error"}, func() string { return "" })
		}
		w.sync(sup.ChildInfo{Incarnation: 5, StartedAt: &time.Time{}})
		event(sup.EventChildStopped, 4)
		event(sup.EventChildRestarted, 5)
		event(sup.EventChildStopped, 5)
		event(sup.EventChildStopped, 6)
		event(sup.EventChildRestarted, 7)
		w.sync(sup.ChildInfo{Incarnation: 9, StartedAt: &time.Time{}})
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("once=%t: got %q, want %q", once, got, want)
		}
	}
}
