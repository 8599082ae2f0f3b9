// Package process is an implementation detail that runs a subprocess for a test, captures its output
// and kills it when the test ends.
package process

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
)

// Process is a program that was started.
type Process struct {
	t    testing.TB
	cmd  *exec.Cmd
	log  string        // a file, so that surviving descendants cannot block Wait
	done chan struct{} // closed when it has exited

	abort     func(error)
	mustStay  atomic.Bool // see MustKeepRunning
	expectEnd atomic.Bool // see ExpectExit
	exited    atomic.Bool // set before done is closed
}

// Start starts cmd, by default in its own process group so that signals to the test do not reach
// it.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{t: t, cmd: cmd, log: filepath.Join(t.TempDir(), "output"), done: make(chan struct{}), abort: await.Abortable(t)}
	out, err := os.Create(p.log)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the status is in ProcessState
		p.exited.Store(true)
		p.reportExit()
	}()
	t.Cleanup(p.Kill)
	return p
}

// MustKeepRunning makes the process abort the test if it exits before the test has sent it SIGINT, SIGTERM
// or SIGKILL, or has called ExpectExit.
func (p *Process) MustKeepRunning() {
	p.mustStay.Store(true)
	p.reportExit()
}

// ExpectExit allows the process to exit by itself. Call it before the action that causes the exit.
func (p *Process) ExpectExit() { p.expectEnd.Store(true) }

// reportExit aborts the test if the process has exited although it must keep running.
func (p *Process) reportExit() {
	if !p.exited.Load() || !p.mustStay.Load() || p.expectEnd.Load() {
		return
	}
	const shownLines = 20
	output, err := os.ReadFile(p.log)
	lines := strings.Split(strings.TrimSpace(string(output)), "\n")
	last := strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
	p.abort(errors.Join(fmt.Errorf("%s exited by itself (%s). Its output ends with:\n%s", p.cmd, p.cmd.ProcessState, last), err))
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Said returns the combined stdout and stderr so far.
func (p *Process) Said() string {
	p.t.Helper()
	b, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(b)
}

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if s == syscall.SIGINT || s == syscall.SIGTERM || s == syscall.SIGKILL {
		p.ExpectExit()
	}
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() {
	p.ExpectExit()
	_ = p.cmd.Process.Kill() // fails harmlessly if it has exited
	<-p.done
}

// Ended reports whether the process has exited.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Ends waits for the process to exit and returns its status.
func (p *Process) Ends() int {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(await.Timeout):
		_ = p.cmd.Process.Signal(syscall.SIGQUIT) // dumps its goroutines
		select {
		case <-p.done:
		case <-time.After(5 * time.Second):
		}
		p.t.Fatalf("the process did not exit:\n%s", p.Said())
	}
	return p.cmd.ProcessState.ExitCode()
}

// Leaves sends a signal and expects a clean exit.
func (p *Process) Leaves(s os.Signal) {
	p.t.Helper()
	p.Signal(s)
	if status := p.Ends(); status != 0 {
		p.t.Errorf("the process exited with status %d:\n%s", status, p.Said())
	}
}

// Await polls until try succeeds, and fails if the process exits first.
func (p *Process) Await(what string, try func() error) {
	p.t.Helper()
	await.Nil(p.t, what, func() error {
		ended := p.Ended()
		err := try()
		if err != nil && ended {
			p.t.Fatalf("while waiting for %s (%v), the process exited: %s\n%s", what, err, p.cmd.ProcessState, p.Said())
		}
		return err
	})
}

// Says waits until the output contains words.
func (p *Process) Says(words string) {
	p.t.Helper()
	p.Await(fmt.Sprintf("%q", words), func() error {
		if !strings.Contains(p.Said(), words) {
			return errors.New("not in the output yet")
		}
		return nil
	})
}

// Ready waits until the node reports ready at its admin address. The node must then keep running.
func (p *Process) Ready(admin string) {
	p.t.Helper()
	p.MustKeepRunning()
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	p.Await("readiness", func() error {
		res, err := client.Get("http://" + admin + "/readyz")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s (%v)", res.Status, body, err)
		}
		return nil
	})
}
