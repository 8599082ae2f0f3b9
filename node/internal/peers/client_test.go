package peers

import (
	"testing"
	"time"
)

func TestBackgroundPauseSpreadsWithTheStagger(t *testing.T) {
	for _, stagger := range []time.Duration{0, 50 * time.Millisecond, time.Minute} {
		var c Client
		c.Stagger.Store(int64(stagger))
		seen := map[time.Duration]bool{}
		for range 100 {
			pause := c.BackgroundPause()
			if pause < 4*stagger || pause > 8*stagger {
				t.Fatalf("a stagger of %s gives a pause of %s", stagger, pause)
			}
			seen[pause] = true
		}
		if stagger > 0 && len(seen) == 1 {
			t.Errorf("a stagger of %s always gives the same pause", stagger)
		}
	}
}
