package recovery

import (
	"testing"
	"time"
)

func TestClusterIDHoldsTheTimeOfItsRecovery(t *testing.T) {
	for id, want := range map[string]time.Time{
		"017f22e2-79b0-7cc3-98c4-dc0c0c07398f": time.Date(2022, 2, 22, 19, 22, 22, 0, time.UTC), // RFC 9562, appendix A.6
		"919108f7-52d1-4320-9bac-f847db4148a8": {},                                              // version 4
		"":                                     {},
	} {
		if got := recoveredAt(id); !got.Equal(want) {
			t.Errorf("recoveredAt(%q) = %v, want %v", id, got, want)
		}
	}
}
