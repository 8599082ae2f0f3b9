package virtualtime

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test, this test crashes the race detector. Once it no longer does, the package can go.
func TestManyGoroutinesFireExpiredTimers(t *testing.T) {
	Test(t, func(t *testing.T) {
		start := time.Now()
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for range 20_000 {
					if fired := <-time.After(0); !fired.Equal(start) {
						t.Errorf("an expired timer fired at %v, want %v", fired, start)
						return
					}
				}
			})
		}
		wg.Wait()
	})
}

func TestLastBubbleRestoresGOMAXPROCS(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	enter()
	enter()
	leave()
	if got := runtime.GOMAXPROCS(0); got != 1 {
		t.Errorf("GOMAXPROCS is %d while a bubble runs, want 1", got)
	}
	leave()
	if got := runtime.GOMAXPROCS(0); got != 3 {
		t.Errorf("GOMAXPROCS is %d after the last bubble, want 3", got)
	}
}
