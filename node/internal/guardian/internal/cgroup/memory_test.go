//go:build linux

package cgroup

import (
	"fmt"
	"maps"
	"math"
	"os"
	"testing"
	"testing/fstest"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/property"
	"pgregory.net/rapid"
)

const mib = 1 << 20

// capRig has a reserve of 50 MiB. Its sizes are in MiB.
type capRig struct {
	memoryCap
	now time.Time
}

func newCapRig() *capRig {
	return &capRig{memoryCap: memoryCap{reserve: 50 * mib, bytes: math.MaxInt64}, now: time.Unix(1e9, 0)}
}

// hold keeps the memory constant for d, and returns the cap.
func (r *capRig) hold(d time.Duration, room, need, ooms int64) int64 {
	for end := r.now.Add(d); r.now.Before(end); r.now = r.now.Add(adjustInterval) {
		r.update(memory{room: room * mib, need: need * mib, ooms: ooms}, r.now)
	}
	return r.bytes / mib
}

func TestCapFollowsTheHostButKillsNothing(t *testing.T) {
	r := newCapRig()
	for _, step := range []struct {
		what             string
		lasts            time.Duration
		room, need, ooms int64
		cap              int64
		isShort          bool
	}{
		{"the first start", time.Second, 800, 0, 0, 750, false},
		{"a short pull", 50 * time.Second, 600, 300, 0, 750, false},
		{"another program has grown", 3 * time.Minute, 600, 300, 0, 550, false},
		{"a leak", time.Minute, 600, 550, 0, 550, false},
		{"the kernel has killed it", time.Minute, 600, 300, 1, 550, false},
		{"the other program takes the reserve", 3 * time.Minute, 320, 300, 1, 316, true},
		{"the app is idle at night", 12 * time.Hour, 320, 100, 1, 316, false},
		{"the app has been removed", 48 * time.Hour, 320, 0, 1, 270, false},
		{"the other program exits", time.Second, 800, 0, 1, 750, false},
	} {
		if got := r.hold(step.lasts, step.room, step.need, step.ooms); got != step.cap || r.isShort != step.isShort {
			t.Errorf("%s: the cap is %d MiB, want %d; the warning is %t", step.what, got, step.cap, r.isShort)
		}
	}
	if got := newCapRig().hold(time.Second, 800, 790, 0); got != 806 {
		t.Errorf("a restart in place beside a large app sets a cap of %d MiB", got)
	}
}

func TestOnlyCommandsThatCannotUseTheSwapLeaveTheCap(t *testing.T) {
	const outside, capped = "/node", "/node/commands"
	for _, c := range []struct {
		limits  sup.Limits
		swapKiB int
		want    string
	}{
		{sup.Limits{Memory: 64 * mib}, 1024, outside},
		{sup.Limits{Memory: 64 * mib}, 0, capped},
		{sup.Limits{CPUs: 1, PIDs: 10}, 1024, capped},
		{sup.Limits{}, 1024, capped},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: fmt.Appendf(nil, "SwapTotal: %d kB\nSwapFree: 0 kB\n", c.swapKiB)}}
		tree := &Tree{dir: outside, capped: capped}
		if got := tree.parentFor(c.limits, root); got != c.want {
			t.Errorf("with %d KiB of swap, parentFor(%+v) = %s, want %s", c.swapKiB, c.limits, got, c.want)
		}
	}
}

func TestKillDoesNotLockOutAnAppThatUsesTheReserve(t *testing.T) {
	r := newCapRig()
	r.hold(3*time.Minute, 800, 790, 0)
	r.hold(10*time.Second, 800, 0, 1)
	if got := r.hold(time.Hour, 800, 0, 2); got != 806 {
		t.Errorf("the cap is %d MiB", got)
	}
}

func TestReserveLeavesMostOfASmallLimitToTheCommands(t *testing.T) {
	if got := newCapRig().hold(time.Hour, 60, 0, 0); got != 45 {
		t.Errorf("the cap is %d MiB", got)
	}
}

func TestRestartInPlaceKeepsACapThatTheCommandsNeeded(t *testing.T) {
	r := newCapRig()
	r.inherited = 316 * mib
	if got := r.hold(12*time.Hour, 320, 100, 7); got != 316 {
		t.Errorf("the cap is %d MiB", got)
	}
}

func TestCapNeverFallsBelowTheNeedNorFollowsIt(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		r, mostRoom := newCapRig(), int64(0)
		before := r.hold(time.Second, 0, 0, 0)
		for range 20 {
			room, need := rapid.Int64Range(0, 1000).Draw(t, "room"), rapid.Int64Range(0, before).Draw(t, "need")
			mostRoom = max(mostRoom, room)
			lasts := time.Duration(rapid.IntRange(1, 200).Draw(t, "seconds")) * time.Second
			now := r.hold(lasts, room, need, rapid.Int64Range(0, 1).Draw(t, "ooms"))
			if now < need || now > max(before, mostRoom-50, mostRoom*3/4) {
				t.Fatalf("the cap went from %d to %d MiB", before, now)
			}
			before = now
		}
	})
}

func TestRoomOfTheCommands(t *testing.T) {
	const meminfo = "MemTotal: 1024000 kB\nMemFree: 102400 kB\nMemAvailable: 409600 kB\nActive: %d kB\nSwapTotal: 204800 kB\n"
	hugePages := func(mountOptions string) map[string]string {
		return map[string]string{
			"proc/meminfo":        fmt.Sprintf(meminfo, 900000) + "Hugetlb: 1253376 kB\n",
			"proc/self/mountinfo": "35 24 0:30 / /sys/fs/cgroup rw - cgroup2 cgroup2 " + mountOptions + "\n",
			"sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages":    "50\n",
			"sys/kernel/mm/hugepages/hugepages-1048576kB/free_hugepages": "1\n",
		}
	}
	for name, c := range map[string]struct {
		files map[string]string
		room  int64
	}{
		"a host":               {nil, 600},
		"a limit on the unit":  {map[string]string{"unit/memory.max": fmt.Sprint(500 * mib), "unit/memory.current": fmt.Sprint(260 * mib)}, 440},
		"the cache of ZFS":     {map[string]string{"proc/meminfo": fmt.Sprintf(meminfo, 614400)}, 900},
		"the pool of zram":     {map[string]string{"proc/meminfo": fmt.Sprintf(meminfo, 614400), "proc/vmstat": fmt.Sprint("nr_zspages ", 300*mib/os.Getpagesize())}, 600},
		"no swap for cgroups":  {map[string]string{"proc/sys/vm/swappiness": "0\n"}, 800},
		"charged huge pages":   {hugePages("rw,nsdelegate,memory_hugetlb_accounting"), 600 + 100 + 1024},
		"uncharged huge pages": {hugePages("rw,nsdelegate"), 600},
	} {
		files := map[string]string{
			"proc/meminfo": fmt.Sprintf(meminfo, 900000), "unit/memory.max": "max\n",
			"unit/commands/memory.current":  fmt.Sprint(300 * mib),
			"unit/commands/memory.stat":     fmt.Sprintf("active_file %d\ninactive_file %d\nfile_mapped %d\nshmem %d\n", 40*mib, 60*mib, 10*mib, 100*mib),
			"unit/commands/memory.pressure": "some avg10=0.00 total=2000000\nfull avg10=0.00 total=5\n",
		}
		maps.Copy(files, c.files)
		root := fstest.MapFS{}
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		switch m, err := readMemory(root, "/unit/commands"); {
		case err != nil:
			t.Errorf("%s: readMemory failed: %v", name, err)
		case m.room != c.room*mib:
			t.Errorf("%s: the room is %d bytes, want %d", name, m.room, c.room*mib)
		case m.need != 210*mib:
			t.Errorf("%s: the need is %d bytes, want %d", name, m.need, 210*mib)
		case m.stalled != 2*time.Second:
			t.Errorf("%s: the stall is %v, want 2s", name, m.stalled)
		}
	}
}

func TestOnlyAFullCgroupThatRereadsItsFilesThrashes(t *testing.T) {
	for name, c := range map[string]struct {
		held, refaultsPerSecond int64
		stallPercent            int64 // or -1
		lasts                   time.Duration
		thrashes                bool
	}{
		"a leak at the cap":               {298, 2000, 90, 6 * time.Second, true},
		"a kernel that measures no stall": {298, 2000, -1, 6 * time.Second, true},
		"a full app on a fast disk":       {299, 2000, 5, time.Hour, false},
		"a short peak":                    {298, 2000, 90, 4 * time.Second, false},
		"a full app that reads little":    {299, 10, 90, time.Hour, false},
		"a database with a large file":    {100, 50_000, 90, time.Hour, false},
		"an app within its headroom":      {284, 2000, 90, time.Hour, false},
	} {
		var d thrashDetector
		thrashes := false
		for at := time.Duration(0); at < c.lasts; at += adjustInterval {
			m := memory{held: c.held * mib, refaults: 1e6 + c.refaultsPerSecond*int64(at.Seconds()), stalled: unmeasured}
			if c.stallPercent >= 0 {
				m.stalled = at * time.Duration(c.stallPercent) / 100
			}
			thrashes = d.isThrashing(m, 300*mib, time.Unix(1e9, 0).Add(at)) || thrashes
		}
		if thrashes != c.thrashes {
			t.Errorf("%s: got %t", name, thrashes)
		}
	}
}
