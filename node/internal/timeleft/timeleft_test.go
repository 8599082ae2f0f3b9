package timeleft

import (
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestUrgencyDoesNotChangeLateness(t *testing.T) {
	l := fsm.Lease{TTL: 3e9, H: 500e6}
	for left, late := range map[int64]bool{3e9: false, 2500e6: false, 2250e6: false, 2249e6: true, 1500e6: true, 1: true, 0: true} {
		urgent := Urgent(l, left)
		if urgent >= l.TTL/2 || urgent > left {
			t.Errorf("%d is reported as %d, which is not urgent or too long", left, urgent)
		}
		if Spare(l, left) < 0 != late || Spare(l, urgent) < 0 != late {
			t.Errorf("%d has %d to spare, and %d if it is urgent; want late = %t", left, Spare(l, left), Spare(l, urgent), late)
		}
	}
}
