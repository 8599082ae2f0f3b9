//go:build linux

package proc

import (
	"fmt"
	"testing"
)

// statLine returns a line of /proc/PID/stat.
func statLine(state byte, threads int) string {
	return fmt.Sprintf("7 (app) %c 1 7 7 0 -1 0 0 0 0 0 0 0 0 0 20 0 %d 0 500 0 0 0\n", state, threads)
}

// AllKilled skips dead processes. These are the readings that Linux gives while a second thread calls exec.
func TestProcessInExecFromSecondThreadIsNotDead(t *testing.T) {
	const running, dead, gone = "running", "dead", "gone"
	for name, c := range map[string]struct {
		readings []string // the last one repeats
		want     string
	}{
		"the main thread has exited":       {[]string{statLine('Z', 2)}, running},
		"it is about to be released":       {[]string{statLine('X', 2)}, running},
		"it is released during the read":   {[]string{statLine('Z', 0), statLine('R', 1)}, running},
		"that happens twice":               {[]string{statLine('X', 0), statLine('X', 0), statLine('R', 1)}, running},
		"a zombie":                         {[]string{statLine('Z', 1)}, dead},
		"a zombie is reaped during a read": {[]string{statLine('X', 0), ""}, gone},
		"no reading is conclusive":         {[]string{statLine('X', 0)}, gone},
	} {
		reads := 0
		s, found := readStat(func() []byte {
			reads++
			return []byte(c.readings[min(reads, len(c.readings))-1])
		})
		got := running
		if !found {
			got = gone
		} else if s.Dead() {
			got = dead
		}
		if got != c.want {
			t.Errorf("%s: the process counts as %s, want %s", name, got, c.want)
		}
	}
}
