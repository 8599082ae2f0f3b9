//go:build integration

package systemd

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"
)

// These follow the node's detector of thrashing, which compares readings that are this far apart.
const (
	pressureInterval  = 4 * time.Second
	thrashingRefaults = 256
	thrashingStall    = 0.2
)

// commandsCgroup is the directory of the cgroup that has the cap.
type commandsCgroup string

func findCommandsCgroup(t *testing.T) commandsCgroup {
	return commandsCgroup(sh(t, `ls -d /sys/fs/cgroup/system.slice/n1.service/supnode-*/commands`))
}

// A pressure is one reading of that cgroup. Its sizes are in bytes.
type pressure struct {
	at       time.Time
	cap      int
	cache    int
	room     int // what the cap leaves for caches
	refaults int
	stalled  time.Duration
}

func (dir commandsCgroup) read() pressure {
	number := func(file, prefix string) int {
		text, _ := os.ReadFile(string(dir) + "/" + file)
		match := regexp.MustCompile(`(?m)^` + prefix + `(\d+)`).FindSubmatch(text)
		if match == nil {
			return 0
		}
		n, _ := strconv.Atoi(string(match[1]))
		return n
	}
	p := pressure{at: time.Now(), cap: number("memory.max", "")}
	p.cache = number("memory.stat", "active_file ") + number("memory.stat", "inactive_file ")
	p.room = p.cap - number("memory.current", "") + p.cache + number("memory.stat", "slab_reclaimable ")
	p.refaults = number("memory.stat", "workingset_refault_file ")
	p.stalled = time.Duration(number("memory.pressure", "some .* total=")) * time.Microsecond
	return p
}

// logPressure logs the commands' memory until the test ends. It then logs the least room at which they have
// reread their files and stalled. A higher threshold of the detector would have counted that as thrashing.
func logPressure(t *testing.T) {
	dir, done := findCommandsCgroup(t), make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		first := dir.read()
		before, leastRoom, leastThrashingRoom := first, first.room, first.cap
		for ticks := time.Tick(pressureInterval); ; {
			select {
			case <-ticks:
			case <-t.Context().Done():
				thrashing := "never"
				if leastThrashingRoom < first.cap {
					thrashing = fmt.Sprintf("with at least %.1f MiB", float64(leastThrashingRoom)/mib)
				}
				t.Logf("the least room was %.1f MiB; the commands reread and stalled %s", float64(leastRoom)/mib, thrashing)
				return
			}
			now := dir.read()
			elapsed := now.at.Sub(before.at).Seconds()
			refaults, stall := float64(now.refaults-before.refaults)/elapsed, (now.stalled-before.stalled).Seconds()/elapsed
			t.Logf("%3.0f s: cap %d MiB, room %.1f, cache %.1f, %.0f refaults a second, stalled %.0f %%",
				now.at.Sub(first.at).Seconds(), now.cap/mib, float64(now.room)/mib, float64(now.cache)/mib, refaults, 100*stall)
			leastRoom = min(leastRoom, now.room)
			if refaults >= thrashingRefaults && stall >= thrashingStall {
				leastThrashingRoom = min(leastThrashingRoom, max(before.room, now.room))
			}
			before = now
		}
	}()
}
