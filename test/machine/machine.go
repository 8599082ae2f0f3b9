// Package machine coordinates test packages that run concurrently. Cluster tests mostly wait and
// get extra parallelism, CPU-bound tests run at low priority, and benchmarks and tests that starve
// others get exclusive use of the machine. It also allocates listen addresses.
package machine

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Parallel is the default number of parallel tests per package. It drops to two on a busy machine.
var Parallel = 8

// busy is the Load that indicates other work on the machine. The tests alone cause about half of
// it.
const busy = 10

// Alone acquires exclusive use of the machine until the returned function is called or the process
// exits.
func Alone() (release func()) { return hold(unix.LOCK_EX) }

// Share acquires shared use of the machine until the process exits, and calls CollectLessOften. Call
// it from TestMain.
func Share() {
	CollectLessOften()
	setParallel()
	hold(unix.LOCK_SH)
}

func setParallel() {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		if overloaded() {
			Parallel = 2
		}
		_ = flag.Set("test.parallel", strconv.Itoa(Parallel))
	}
}

// Run is a TestMain that shares the machine and cleans up after BuildOnce.
func Run(m *testing.M) (code int) {
	Share()
	defer removePrograms()
	return m.Run()
}

// RunAlone is like Run, but waits until no package shares the machine. In the default tier, it shares
// the machine like Run. A test binary that a test has executed again takes no lock.
func RunAlone(m *testing.M) (code int) {
	const held = "SUPNODE_TEST_ALONE"
	flag.Parse()
	if setParallel(); os.Getenv(held) == "" {
		os.Setenv(held, "1")
		if !Integration {
			hold(unix.LOCK_SH)
		} else {
			defer Alone()()
		}
	}
	defer removePrograms()
	return m.Run()
}

// StepBack lowers this process's CPU priority, unless the machine is so busy that it would starve.
func StepBack() {
	if overloaded() {
		return
	}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return // not Linux; tests still pass at normal priority
	}
	for _, thread := range threads { // new threads inherit the priority
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, 19)
		}
	}
}

// Load returns the runnable processes per CPU: the larger of the one-minute average and the current
// value, and at least 1.
func Load() int { return max(1, load(loadAverage())/runtime.NumCPU()) }

// loadAverage returns the text of /proc/loadavg, or "". gVisor reports no processes at all. It counts as
// busy, because its forks and system calls are many times slower than those of Linux.
func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg")
	if strings.Contains(string(text), " 0/0 ") {
		return strconv.Itoa(busy * runtime.NumCPU())
	}
	return string(text)
}

// overloaded reports whether the machine has been busy for a while. It ignores the current value,
// which spikes whenever another test package starts its clusters.
func overloaded() bool {
	minute, _, _ := strings.Cut(loadAverage(), " ")
	return load(minute)/runtime.NumCPU() >= busy
}

// Stretch scales d by up to ten when the Load exceeds four. Use it for leases that must not expire.
func Stretch(d time.Duration) time.Duration { return d * time.Duration(min(max(4, Load()), 40)) / 4 }

func load(avg string) int {
	var minute, five, fifteen, running float64
	_, _ = fmt.Sscanf(avg, "%f %f %f %f/", &minute, &five, &fifteen, &running)
	return int(max(minute, running))
}

// hold locks the temporary directory itself, which every user can open. A lock file would belong to
// its first user, and that user's umask or fs.protected_regular would keep all others out.
func hold(how int) (release func()) {
	path := os.TempDir()
	lock, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0) // an os.File would be closed by the garbage collector
	if err != nil {
		panic(fmt.Sprintf("open %s: %v", path, err))
	}
	for {
		if err = unix.Flock(lock, how); err != unix.EINTR {
			break
		}
	}
	if err != nil {
		panic(fmt.Sprintf("lock %s: %v", path, err))
	}
	return func() { unix.Close(lock) }
}
