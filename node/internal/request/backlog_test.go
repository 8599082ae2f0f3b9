package request

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

func TestBacklogRetriesABurstWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers, capacity = 10_000, 1000
		backlog := NewBacklog()
		var inProgress, tries atomic.Int64
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				err := backlog.Do(t.Context(), func() error {
					tries.Add(1)
					defer inProgress.Add(-1)
					if inProgress.Add(1) > capacity {
						return &sup.Problem{Code: sup.CodeBusy}
					}
					time.Sleep(100 * time.Millisecond)
					return nil
				})
				if err != nil {
					t.Errorf("Do() = %v, want nil", err)
				}
			})
		}
		all.Wait()
		if got := tries.Load(); got > 2*callers {
			t.Errorf("%d requests took %d tries, want at most two each", callers, got)
		}
	})
}
