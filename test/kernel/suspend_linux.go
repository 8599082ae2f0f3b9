package kernel

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// suspension is how far CLOCK_BOOTTIME is ahead of CLOCK_MONOTONIC in CheckLeaseClock.
const suspension = 24 * time.Hour

const suspendedEnv = "SUPNODE_TEST_SUSPENDED"

// CheckLeaseClock checks that a clock and its timers count the time for which the host was suspended.
// The two clocks of Linux are equal until then, so it repeats the calling test in a time namespace.
// newTimer returns a timerfd that expires at the given reading of the clock.
func CheckLeaseClock(t *testing.T, now func() int64, newTimer func(at int64) (fd int)) {
	t.Helper()
	if os.Getenv(suspendedEnv) == "" {
		repeatAfterSuspension(t)
		return
	}
	var awake unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake); err != nil {
		t.Fatal(err)
	}
	if ahead := time.Duration(now() - awake.Nano()); ahead < suspension {
		t.Errorf("the clock has counted %s of a suspension of %s", ahead, suspension)
	}
	var timer unix.ItimerSpec
	if err := unix.TimerfdGettime(newTimer(now()+int64(time.Hour)), &timer); err != nil {
		t.Fatal(err)
	}
	if left := time.Duration(timer.Value.Nano()); left <= 0 || left > time.Hour {
		t.Errorf("a timer of an hour expires in %s", left)
	}
}

func repeatAfterSuspension(t *testing.T) {
	t.Helper()
	unshare := func(command ...string) *exec.Cmd {
		flags := []string{"--user", "--map-root-user", "--time", "--fork", fmt.Sprint("--boottime=", int(suspension.Seconds()))}
		return exec.CommandContext(t.Context(), "unshare", append(flags, command...)...)
	}
	if out, err := unshare("true").CombinedOutput(); err != nil {
		t.Skipf("needs unshare, and user and time namespaces: %v: %s", err, out)
	}
	cmd := unshare(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), suspendedEnv+"=1")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("after a suspension: %v\n%s", err, out)
	}
}
