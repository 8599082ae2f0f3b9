package election

import (
	"slices"
	"testing"
	"time"
)

func TestL10TransfersBackOff(t *testing.T) {
	var b transferBackoff
	for _, began := range []time.Time{time.Now(), time.Now().Add(time.Hour)} {
		var allowed []int
		for second := range 100 {
			if b.allow(began.Add(time.Duration(second)*time.Second), time.Second) {
				allowed = append(allowed, second)
			}
		}
		if want := []int{0, 1, 3, 7, 15, 31, 63, 95}; !slices.Equal(allowed, want) {
			t.Errorf("transfers are allowed after %v leases, want %v", allowed, want)
		}
	}
}
