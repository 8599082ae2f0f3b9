package dev

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// process is a running node.
type process struct {
	member member
	cmd    *exec.Cmd
	done   chan struct{} // closed when the process has exited
	ended  string        // exit result; valid after done
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// launcher starts processes that die with this one. The kernel ties them to the forking thread, so
// a single goroutine with a locked thread starts them.
type launcher struct {
	executable string
	env        []string
	asks       chan launch
	done       chan struct{}
}

type launch struct {
	member member
	answer chan launched
}

type launched struct {
	process *process
	err     error
}

func newLauncher(executable string, env []string) *launcher {
	l := &launcher{executable: executable, env: env, asks: make(chan launch), done: make(chan struct{})}
	go l.run()
	return l
}

// run holds its OS thread until close. When the thread exits, the kernel kills the remaining
// processes.
func (l *launcher) run() {
	runtime.LockOSThread()
	defer close(l.done)
	for ask := range l.asks {
		p, err := l.fork(ask.member)
		ask.answer <- launched{p, err}
	}
}

func (l *launcher) close() {
	close(l.asks)
	<-l.done
}

// start starts a member's node; its log goes to its file.
func (l *launcher) start(m member) (*process, error) {
	answer := make(chan launched, 1)
	l.asks <- launch{m, answer}
	a := <-answer
	return a.process, a.err
}

func (l *launcher) fork(m member) (*process, error) {
	log, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log of %s: %w", m.name, err)
	}
	defer log.Close()
	cmd := exec.Command(l.executable, "start", "--config", m.config)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), l.env...)
	// With a separate process group, Ctrl-C reaches only this process, which then stops the nodes.
	cmd.SysProcAttr = ownGroup()
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", m.name, err)
	}
	p := &process{member: m, cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.ended = describeExit(cmd.Wait(), cmd.ProcessState)
	}()
	return p, nil
}

// describeExit describes how a process exited.
func describeExit(err error, state *os.ProcessState) string {
	if state == nil {
		return err.Error()
	}
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		return fmt.Sprintf("was killed by signal %d (%s)", ws.Signal(), ws.Signal())
	}
	return fmt.Sprintf("exited with status %d", state.ExitCode())
}

// Timeouts of stopAll.
const (
	secondSignal = 100 * time.Millisecond // after the first: no need to hand anything over
	killAfter    = 10 * time.Second
)

// stopAll stops processes now, each with its commands, and returns when all have ended.
func stopAll(ps []*process) {
	for _, p := range ps {
		// A stopped process must be continued to receive SIGTERM. Errors from exited processes are
		// harmless.
		_ = p.cmd.Process.Signal(syscall.SIGCONT)
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
	}
	if awaitAll(ps, secondSignal) {
		return
	}
	for _, p := range ps {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
	}
	if awaitAll(ps, killAfter) {
		return
	}
	for _, p := range ps {
		_ = p.cmd.Process.Kill()
	}
	for _, p := range ps {
		<-p.done
	}
}

func awaitAll(ps []*process, timeout time.Duration) bool {
	late := time.After(timeout)
	for _, p := range ps {
		select {
		case <-p.done:
		case <-late:
			return false
		}
	}
	return true
}
