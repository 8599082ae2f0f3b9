package peers

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestFanOutIsBoundedAndKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		targets := make([]int, 3*maxFanOut)
		for i := range targets {
			targets[i] = i
		}
		var begun atomic.Int64
		release, results := make(chan struct{}), make(chan []int)
		go func() { results <- FanOut(targets, func(i int) int { begun.Add(1); <-release; return i }) }()
		synctest.Wait()
		if n := begun.Load(); n != maxFanOut {
			t.Errorf("%d calls run at once, want %d", n, maxFanOut)
		}
		close(release)
		if got := <-results; !slices.Equal(got, targets) {
			t.Errorf("got %v", got)
		}
	})
}
