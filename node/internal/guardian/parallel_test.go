//go:build linux

package guardian

import (
	"flag"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

// envSubprocess is set in the test processes that ranInSubprocess starts.
const envSubprocess = "SUPNODE_TEST_SUBPROCESS"

// startAllowance returns a timeout for a test that waits for it to expire, and must start or freeze a
// process before that. Each parallel test's guardian gets as much CPU time as all tests together.
func startAllowance() time.Duration {
	if !machine.Integration {
		return 2 * time.Second
	}
	return 8 * time.Second
}

// ranInParallel is like ranInSubprocess for a quick test, which the default tier runs in this process.
// Tests that search the whole host for processes or depend on short delays use neither, and run first.
func ranInParallel(t *testing.T) bool {
	t.Helper()
	return machine.Integration && ranInSubprocess(t)
}

// ranInSubprocess runs a slow top-level test in its own process, in parallel with other such tests,
// and returns true. In that process it returns false. The default tier skips the test.
//
// t.Parallel alone is unsafe here: a fork briefly holds the locks, listeners and executables of all
// tests in the process, and the goroutine leak check cannot tell tests apart.
func ranInSubprocess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(envSubprocess) != "" {
		return false
	}
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	c := exec.Command(testBinary(), "-test.v", "-test.run=^"+t.Name()+"$/"+subtests,
		"-test.gocoverdir="+flag.Lookup("test.gocoverdir").Value.String())
	if deadline, ok := t.Deadline(); ok { // time out first, so that the stack traces are logged
		c.Args = append(c.Args, "-test.timeout="+(time.Until(deadline)*9/10).String())
	}
	c.Env = append(os.Environ(), envSubprocess+"=1")
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig fires when this thread exits
	defer runtime.UnlockOSThread()
	out, err := c.CombinedOutput()
	t.Logf("\n%s", out)
	switch {
	case err != nil:
		t.Fatal(err)
	case strings.Contains(string(out), "--- SKIP: "+t.Name()+" "):
		t.SkipNow()
	case !strings.Contains(string(out), "--- PASS: "+t.Name()+" "):
		t.Fatal("the subprocess did not run the test")
	}
	return true
}
