package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
)

func TestSnapshotPausesOnceWhenLeaderChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApplier(fsm.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) }), newLogUsage(), newDigester())
		defer a.close()
		leader := raft.ServerID("n1")
		watch := func(ctx context.Context) {
			a.pause.Store(new(pauseOnLeaderChange(ctx, func() raft.ServerID { return leader }, time.Second)))
		}
		persist := func(when string, want time.Duration) {
			t.Helper()
			began := time.Now()
			s, _ := a.Snapshot()
			if err := s.Persist(&raft.DiscardSnapshotSink{}); err != nil || time.Since(began) != want {
				t.Errorf("%s: Persist took %s and returned %v, want %s", when, time.Since(began), err, want)
			}
		}
		watch(t.Context())
		persist("same leader", 0)
		leader = ""
		persist("election", time.Second)
		leader = "n2"
		persist("second change", 0)

		ctx, cancel := context.WithCancel(t.Context())
		watch(ctx)
		leader = "n3"
		cancel()
		persist("shutdown", 0)
	})
}
