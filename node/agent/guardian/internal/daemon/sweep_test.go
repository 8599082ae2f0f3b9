//go:build linux

package daemon

import (
	"testing"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
)

func TestStuckProcessIsReportedOnce(t *testing.T) {
	w := &reaper{killed: map[int]agent.Instant{42: 1}, pings: map[int]int{}, leaders: map[int]*command{42: {id: 7}}}
	for ping, want := range []int{0, 1, 1} {
		w.reportStuck()
		if len(w.out) != want || want == 1 && *w.out[0].Stuck != (wire.Stuck{ID: 7, PID: 42}) {
			t.Fatalf("after ping %d: %+v", ping, w.out)
		}
	}
}
