//go:build linux

package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"
)

// memory describes the cgroup of the commands, in bytes.
type memory struct {
	room     int64 // what it could use before the host, or a cgroup above it, has none left
	need     int64 // what it cannot give back without swapping or evicting its programs
	ooms     int64 // how often it has run out
	held     int64 // all but its caches
	swapped  int64 // what it has in swap, or is writing there
	refaults int64 // how many pages of files it has read again after their eviction
	// stalled is how long its processes have waited for memory, or unmeasured.
	stalled time.Duration
}

// unmeasured is the stall under a kernel without pressure stall information.
const unmeasured time.Duration = -1

// readMemory measures the cgroup dir. root is the file system.
func readMemory(root fs.FS, dir string) (memory, error) {
	dir = strings.TrimPrefix(dir, "/")
	// Memory that the commands free between two readings must not count twice.
	before, err1 := readUsage(root, dir)
	available, err2 := hostAvailable(root)
	for above := path.Dir(dir); above != "."; above = path.Dir(above) {
		if limit, limited := readNumber(root, above+"/memory.max"); limited {
			outer, _ := readUsage(root, above) // without it, the whole limit counts
			available = min(available, limit-outer.held)
		}
	}
	after, err3 := readUsage(root, dir)
	events, _ := readCounters(root, dir+"/memory.events.local")
	m := memory{room: available + min(before.held, after.held), need: after.held + after.mapped, ooms: events["oom"]}
	m.held, m.refaults, m.stalled = after.held, after.refaults, readStall(root, dir)
	m.swapped, _ = readNumber(root, dir+"/memory.swap.current")
	return m, errors.Join(err1, err2, err3)
}

// hasSwap reports whether the host has any swap, used or free.
func hasSwap(root fs.FS) bool {
	kib, _ := readCounters(root, "proc/meminfo")
	return kib["SwapTotal"] > 0
}

func readStall(root fs.FS, dir string) time.Duration {
	text, _ := fs.ReadFile(root, dir+"/memory.pressure")
	_, total, _ := strings.Cut(string(text), "total=") // of the line "some"
	var microseconds int64
	if _, err := fmt.Sscan(total, &microseconds); err != nil {
		return unmeasured
	}
	return time.Duration(microseconds) * time.Microsecond
}

type usage struct {
	held     int64 // all but the caches, which count as available
	mapped   int64 // the cached files that are mapped, such as programs
	refaults int64 // in pages
}

func readUsage(root fs.FS, dir string) (usage, error) {
	stat, err := readCounters(root, dir+"/memory.stat")
	current, _ := readNumber(root, dir+"/memory.current")
	cache := stat["active_file"] + stat["inactive_file"]
	// A program can map a file that is larger than the memory. Its cache then yields like any other.
	mapped := min(stat["file_mapped"], stat["active_file"], maxMapped)
	refaults := stat["workingset_refault_file"] + stat["workingset_refault"] // Linux 5.9 renamed it
	return usage{held: max(current-cache-stat["slab_reclaimable"], 0), mapped: mapped, refaults: refaults}, err
}

// maxMapped bounds the mapped files that count as a need.
const maxMapped = 64 << 20

// hostAvailable returns how much more memory the host can give. In doubt it returns more, because too low a cap kills.
func hostAvailable(root fs.FS) (int64, error) {
	kib, err := readCounters(root, "proc/meminfo")
	available, known := kib["MemAvailable"]
	if !known {
		return 0, errors.Join(err, errors.New("/proc/meminfo lacks MemAvailable"))
	}
	// The cache of ZFS and the balloon of a hypervisor are in no list, but can shrink. The pool of zram cannot.
	pages, _ := readCounters(root, "proc/vmstat")
	unlisted := kib["MemTotal"] - pages["nr_zspages"]*int64(os.Getpagesize())>>10
	for _, list := range []string{"MemFree", "Active", "Inactive", "Unevictable", "Slab", "KernelStack", "PageTables", "Hugetlb"} {
		unlisted -= kib[list]
	}
	if unlisted > kib["MemTotal"]/10 {
		available += unlisted
	}
	// With this setting, the kernel swaps for the host, but kills in a cgroup.
	if swappiness, known := readNumber(root, "proc/sys/vm/swappiness"); known && swappiness == 0 {
		available += kib["SwapTotal"]
	}
	available <<= 10
	// MemAvailable omits the pools of huge pages, but a command that uses them can be charged for them.
	if kib["Hugetlb"] > 0 && chargesHugePages(root) {
		available += freeHugePages(root)
	}
	return available, nil
}

// chargesHugePages reports whether huge pages count towards memory.max. systemd 259 asks for that.
func chargesHugePages(root fs.FS) bool {
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	return strings.Contains(string(mounts), ",memory_hugetlb_accounting")
}

// freeHugePages returns the free bytes in the pools of all page sizes. /proc/meminfo has only the default size.
func freeHugePages(root fs.FS) (bytes int64) {
	const dir = "sys/kernel/mm/hugepages"
	pools, _ := fs.ReadDir(root, dir)
	for _, pool := range pools {
		var pageKiB int64
		if _, err := fmt.Sscanf(pool.Name(), "hugepages-%dkB", &pageKiB); err == nil {
			free, _ := readNumber(root, path.Join(dir, pool.Name(), "free_hugepages"))
			bytes += free * pageKiB << 10
		}
	}
	return bytes
}

// readCounters reads a file in which each line has a name and a number.
func readCounters(root fs.FS, name string) (map[string]int64, error) {
	text, err := fs.ReadFile(root, name)
	counters := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) >= 2 {
			counters[strings.TrimSuffix(words[0], ":")], _ = strconv.ParseInt(words[1], 10, 64)
		}
	}
	return counters, err
}

// readNumber reports false if a file is missing, or has a word such as "max".
func readNumber(root fs.FS, name string) (int64, bool) {
	text, _ := fs.ReadFile(root, name)
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}
