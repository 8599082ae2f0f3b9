//go:build linux

package cgroup

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// A victim is a process that the node may kill to free memory.
type victim struct {
	pid    int
	size   int64  // in memory and swap
	points int64  // size, adjusted by oom_score_adj
	cgroup string // of its command, or the shared one
}

// unkillable is the oom_score_adj that exempts a process.
const unkillable = -1000

// largestProcess returns the process below the cgroup dir that the kernel would kill at a limit.
func largestProcess(proc fs.FS, dir string, limit int64) (largest victim, found bool) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		cgroup := filepath.Join(dir, e.Name())
		_ = walk(unix.AT_FDCWD, cgroup, func(parent int, name string) error {
			pids, _ := readIDs(parent, name+"/cgroup.procs") // those of a threaded cgroup are listed above it
			for _, pid := range pids {
				adjustment, _ := readNumber(proc, strconv.Itoa(pid)+"/oom_score_adj")
				size := sizeOf(proc, pid)
				points := size + adjustment*(limit/1000)
				if size > 0 && adjustment != unkillable && (!found || points > largest.points) {
					largest, found = victim{pid: pid, size: size, points: points, cgroup: cgroup}, true
				}
			}
			return nil
		})
	}
	return largest, found
}

// sizeOf returns the memory and swap of a process. It asks any live thread, because the main one may have exited.
func sizeOf(proc fs.FS, pid int) int64 {
	dir := strconv.Itoa(pid) + "/task"
	threads, _ := fs.ReadDir(proc, dir)
	for _, thread := range threads {
		kib, _ := readCounters(proc, dir+"/"+thread.Name()+"/status")
		if size := kib["VmRSS"] + kib["VmSwap"] + kib["VmPTE"]; size > 0 {
			return size << 10
		}
	}
	return 0
}

// kill kills the process, or its whole command if that has a limit on its memory, as the kernel would.
func (v victim) kill() error {
	if whole, _ := readNumber(os.DirFS(v.cgroup), "memory.oom.group"); whole == 1 {
		if write(v.cgroup, "cgroup.kill", "1") == nil {
			return nil
		}
		defer walk(unix.AT_FDCWD, v.cgroup, killThreads) // Linux before 5.14
	}
	return unix.Kill(v.pid, unix.SIGKILL)
}
