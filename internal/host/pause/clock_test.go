package pause

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// The clock has no ticker, so each sleep looks like a step in a debugger.
func TestManyPausesAddUpToLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Clock{start: time.Now()}
		c.last.Store(&reading{})
		for steps := range time.Duration(1000) {
			if ran := c.Since(c.start); ran != steps*resolution {
				t.Fatalf("%d pauses count for %v", steps, ran)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestTimeoutWaitsWhileTheClockIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held atomic.Bool
		c := Start(held.Load)
		defer c.Close()
		_, stepped := c.WallOffset()
		parent, cancel := c.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		ctx, cancel := context.WithCancel(parent)
		defer cancel()
		c.AfterFunc(time.Second, func() { t.Error("a stopped timer fired") }).Stop()

		time.Sleep(2 * time.Second)
		if poll.IsClosed(stepped) {
			t.Error("a step was announced without a pause")
		}
		held.Store(true)
		time.Sleep(time.Minute)
		held.Store(false)
		if !poll.IsClosed(stepped) {
			t.Error("the pause was not announced")
		}
		<-ctx.Done()
		if took := time.Since(c.start).Round(time.Second); took != 65*time.Second || ctx.Err() != context.DeadlineExceeded {
			t.Errorf("the context ended after %v with %v", took, ctx.Err())
		}
	})
}
