package fsm

import (
	"testing"
	"time"
)

func TestRecommendedTTL(t *testing.T) {
	l := Lease{TTL: 3e9, H: 500e6}
	for ms, seconds := range map[time.Duration]time.Duration{0: 3, 70: 3, 71: 4, 100: 4, 150: 5, 300: 9, 10_000: 60} {
		if got := l.RecommendedTTL(ms * time.Millisecond); got != seconds*time.Second {
			t.Errorf("round trip of %d ms: got %s, want %d s", ms, got, seconds)
		}
	}
}
