package machine

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Lease is the lease_ttl of clusters that run in real time, except in the stage "timing". It outlasts the
// delays of a busy machine. It is fixed, because the load at the start of a test does not predict a later burst.
const Lease = 10 * time.Second

// Parallel is the default number of parallel tests per package. It drops to two under gVisor.
var Parallel = 8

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
		if UnderGVisor() {
			Parallel = min(Parallel, 2)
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

// UnderGVisor reports whether the kernel is gVisor.
func UnderGVisor() bool {
	load, _ := os.ReadFile("/proc/loadavg")
	return isGVisor(string(load))
}

// isGVisor recognizes gVisor by the text of /proc/loadavg, in which it reports no processes at all. Its forks
// and system calls are many times slower than those of Linux.
func isGVisor(loadAverage string) bool { return strings.Contains(loadAverage, " 0/0 ") }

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
