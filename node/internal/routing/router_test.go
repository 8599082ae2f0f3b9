package routing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A request waiting on a silent host is redirected as soon as a new leader is known.
func TestRequestAbandonsDeposedLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		leader := func() sup.NodeName {
			switch d := time.Since(begin); {
			case d < 2*time.Second:
				return "n1"
			case d < 4*time.Second:
				return "" // an election
			}
			return "n2"
		}
		asked, release := whileLeads(t.Context(), "n1", leader, func() bool { return false })
		defer release()
		<-asked.Done()
		if d := time.Since(begin); d < 4*time.Second || d > 4*time.Second+leaderCheckInterval {
			t.Errorf("left after %s", d)
		}
		ctx, cancel := context.WithCancel(t.Context())
		asked, release = whileLeads(ctx, "n2", leader, func() bool { return false })
		defer release()
		time.Sleep(time.Minute) // of the bubble
		if asked.Err() != nil {
			t.Error("abandoned a server that is still the leader")
		}
		cancel()
		<-asked.Done()
	})
}
