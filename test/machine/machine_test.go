package machine

import "testing"

func TestRecentLoadCounts(t *testing.T) {
	for avg, want := range map[string]int{"19.49 18.67 13.40 3/249 21003\n": 19, "4.27 6.90 8.22 22/120 4062\n": 22, "": 0} {
		if got := load(avg); got != want {
			t.Errorf("%q is a load of %d, want %d", avg, got, want)
		}
	}
}
