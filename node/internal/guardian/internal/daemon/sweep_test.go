//go:build linux

package daemon

import (
	"testing"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

func TestStuckProcessIsReportedOnce(t *testing.T) {
	w := &reaper{killed: map[int]agent.Instant{42: 1}, pings: map[int]int{}, leaders: map[int]*command{42: {id: 7}}}
	for ping, want := range []int{0, 1, 1} {
		w.reportStuck()
		switch {
		case len(w.out) != want:
			t.Fatalf("after ping %d, the reports are %+v, want %d of them", ping, w.out, want)
		case want == 1 && *w.out[0].Stuck != (wire.Stuck{ID: 7, PID: 42}):
			t.Fatalf("after ping %d, the report is %+v, want the ID 7 and the PID 42", ping, *w.out[0].Stuck)
		}
	}
}

// A fence kills a command and its guest at once, and the guest may be reaped first.
func TestFencedGuestEndsWithItsCommand(t *testing.T) {
	for _, c := range []struct{ purging, keep, want bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		w := &reaper{purging: c.purging}
		w.reportExit(&command{state: gone, keep: c.keep, of: &command{state: running, keep: c.keep}})
		if got := w.out[0].Exit.With; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
