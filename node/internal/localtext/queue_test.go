package localtext

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedHandlerDelaysOnceAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q writeQueue
		var written []int
		began, unblocked := time.Now(), make(chan struct{})
		for i := range maxPending + 1 {
			q.write(func() {
				<-unblocked
				written = append(written, i)
			})
		}
		if waited := time.Since(began); waited != maxWait {
			t.Errorf("the writer waited for %s, want %s", waited, maxWait)
		}
		close(unblocked)
		synctest.Wait()
		q.write(func() {
			time.Sleep(maxWait / 2)
			written = append(written, maxPending+1)
		})
		if len(written) != maxPending+1 || !slices.IsSorted(written) {
			t.Errorf("want %d records in order, got %v", maxPending+1, written)
		}
	})
}
