//go:build linux

package proc

import (
	"testing"
	"time"
)

func TestWaitedSince(t *testing.T) {
	const ms = time.Millisecond
	type threads = map[int]threadActivity
	began := time.Now()
	before := Activity{At: began, cpu: 5000 * ms, threads: threads{1: {'S', 5000 * ms, 7000 * ms}}}
	for name, c := range map[string]struct {
		cpu     time.Duration // since before
		threads threads
		want    time.Duration
	}{
		"it sleeps after earlier waits": {0, threads{1: {'S', 5000 * ms, 7000 * ms}}, 0},
		"it spins on an idle host":      {1000 * ms, threads{1: {'R', 6000 * ms, 7000 * ms}}, 0},
		"it spins on a crowded host":    {100 * ms, threads{1: {'R', 5100 * ms, 7900 * ms}}, 900 * ms},
		"it has not had a turn":         {0, threads{1: {'R', 5000 * ms, 7000 * ms}}, 1000 * ms},
		"it waited, and now sleeps":     {20 * ms, threads{1: {'S', 5020 * ms, 7300 * ms}}, 300 * ms},
		"it waits for the disk":         {50 * ms, threads{1: {'D', 5050 * ms, 7000 * ms}}, 950 * ms},
		"its threads crowd each other": {2000 * ms,
			threads{1: {'R', 5500 * ms, 7500 * ms}, 2: {'R', 500 * ms, 500 * ms}, 3: {'R', 500 * ms, 500 * ms}, 4: {'R', 500 * ms, 500 * ms}}, 0},
		"its threads share one of the two cores": {1000 * ms,
			threads{1: {'R', 5250 * ms, 7750 * ms}, 2: {'R', 250 * ms, 750 * ms}, 3: {'R', 250 * ms, 750 * ms}, 4: {'R', 250 * ms, 750 * ms}}, 500 * ms},
		"a script runs short commands on a crowded host": {100 * ms,
			threads{1: {'S', 5000 * ms, 7000 * ms}, 9: {'R', 10 * ms, 90 * ms}}, 900 * ms},
		"a script polls on an idle host": {50 * ms,
			threads{1: {'S', 5000 * ms, 7000 * ms}, 9: {'R', 10 * ms, 0}}, 0},
	} {
		after := Activity{At: began.Add(time.Second), cpu: before.cpu + c.cpu, cores: 2, threads: c.threads}
		if got := after.WaitedSince(before); got != c.want {
			t.Errorf("%s: WaitedSince() = %s, want %s", name, got, c.want)
		}
	}
}
