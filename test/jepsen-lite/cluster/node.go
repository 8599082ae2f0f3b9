package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

// Node is a cluster member, whose process can be stopped and restarted.
type Node struct {
	Name       string
	RPC, Admin string // addresses
	File       string // config file
	Data, Temp string // folders
	LogFile    string
	Binary     string   // the supnode to run; empty = the cluster's
	Env        []string // more environment variables, as NAME=VALUE
	Wrapper    []string // a command that executes the supnode command line that follows it

	cluster  *Cluster
	disk     *machine.Disk // nil without Config.Disks
	settings []string      // from Configure

	mu          sync.Mutex // guards all below
	process     *process   // the latest; nil = never started
	expectsExit bool       // see ExpectExit
}

type process struct {
	cmd     *exec.Cmd
	pid     int
	done    chan struct{} // closed when it has been waited for
	ordered bool          // its exit was requested
	paused  bool          // at any time
	state   *os.ProcessState

	hasKeeper bool      // pid is that of the keeper
	crashes   int       // in a row, as the keeper counts them
	crashedAt time.Time // the last one
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// ErrNotRunning is returned when a node has no process.
var ErrNotRunning = errors.New("the node is not running")

// Program is the path of the supnode that the node runs.
func (n *Node) Program() string { return cmp.Or(n.Binary, n.cluster.Binary) }

// Start starts the node's process; it does not wait until it is ready.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil && n.process.running() {
		return fmt.Errorf("%s is already running", n.Name)
	}
	log, err := os.OpenFile(n.LogFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	args := slices.Concat(n.Wrapper, []string{n.Program(), "start", "--config", n.File})
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = slices.Concat(os.Environ(), n.Env, []string{"TMPDIR=" + n.Temp})
	if n.cluster.Keeper {
		cmd.Env = append(cmd.Env, "SUPNODE_RESTART_ON_CRASH=1")
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = n.cluster.Dir, log, log
	fmt.Fprintf(log, "---- started at %d\n", history.Now())
	if err := n.cluster.launcher.start(cmd); err != nil {
		return err
	}
	p := &process{cmd: cmd, pid: cmd.Process.Pid, done: make(chan struct{}), hasKeeper: n.cluster.Keeper}
	n.process = p
	n.cluster.note(n.Name, history.Started, fmt.Sprintf("pid %d", p.pid))
	n.cluster.waiters.Go(func() { n.reap(p) })
	return nil
}

// reap waits for a process, and reports its exit if that was neither requested nor expected.
func (n *Node) reap(p *process) {
	p.cmd.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	defer close(p.done)
	p.state = p.cmd.ProcessState
	expected := n.expectsExit
	n.expectsExit = false
	if p.ordered {
		n.cluster.note(n.Name, history.Reaped, p.state.String())
		return
	}
	n.cluster.note(n.Name, history.Exited, p.state.String())
	if !expected && n.cluster.OnExit != nil {
		n.cluster.OnExit(&ExitError{Node: n.Name, State: p.state, Paused: p.paused, Log: n.Tail(exitLogLines)})
	}
}

// ExpectExit keeps the next exit of the node from reaching Config.OnExit. Call it before the action that
// causes the exit.
func (n *Node) ExpectExit() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.expectsExit = true
}

// exitLogLines is how much of a node's log an ExitError holds.
const exitLogLines = 20

// ExitError reports that a node exited although the harness had sent it no signal to that end.
type ExitError struct {
	Node   string
	State  *os.ProcessState
	Paused bool   // the process had been paused, so it may have found that it could not fence in time
	Log    string // the last lines
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("%s exited by itself (%s). Its log ends with:\n%s", e.Node, e.State, e.Log)
}

// PID returns the node's PID, or that of its keeper between two processes. ok is false if it is not running.
func (n *Node) PID() (pid int, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || !n.process.running() {
		return 0, false
	}
	return n.process.nodePID(), true
}

// MainPID is like PID, but returns the keeper if there is one.
func (n *Node) MainPID() (pid int, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || !n.process.running() {
		return 0, false
	}
	return n.process.pid, true
}

// Running reports whether the node's process runs, paused or not.
func (n *Node) Running() bool { _, ok := n.MainPID(); return ok }

// Kill sends SIGKILL to supnode alone, or to its keeper, and waits for it to exit.
func (n *Node) Kill() error {
	p, err := n.signal(syscall.SIGKILL, history.Killed, true)
	if err != nil {
		return err
	}
	<-p.done
	return nil
}

// Pause stops supnode with SIGSTOP and waits until the kernel shows it stopped.
func (n *Node) Pause() error {
	p, err := n.signal(syscall.SIGSTOP, history.Paused, false)
	if err != nil {
		return err
	}
	return awaitStopped(p.nodePID())
}

// Resume sends SIGCONT to supnode.
func (n *Node) Resume() error {
	_, err := n.signal(syscall.SIGCONT, history.Resumed, false)
	return err
}

// Term asks supnode to leave; Wait waits for it.
func (n *Node) Term() error {
	// SIGTERM kills a process that has only just started. A node opens its admin port once it handles the
	// signal. One that never does is signalled anyway, and its exit status tells.
	_ = await(n.Name+" to handle signals", func() bool {
		conn, err := net.DialTimeout("tcp", n.Admin, time.Second)
		if err == nil {
			conn.Close()
		}
		return err == nil || !n.Running()
	})
	_, err := n.signal(syscall.SIGTERM, history.Termed, true)
	return err
}

// Leave shuts supnode down gracefully. A nonzero exit status is a *StatusError.
func (n *Node) Leave(ctx context.Context) error {
	if err := n.Term(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.cluster.ShutdownTimeout+history.End)
	defer cancel()
	status, err := n.Wait(ctx)
	if err == nil && status != 0 {
		err = &StatusError{n.Name, status}
	}
	return err
}

// StatusError reports that a node left with a nonzero exit status.
type StatusError struct {
	Node   string
	Status int
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("%s exited with status %d after SIGTERM", e.Node, e.Status)
}

// Wait waits until the node's process has ended, and returns its exit status, -1 after a signal.
func (n *Node) Wait(ctx context.Context) (status int, err error) {
	n.mu.Lock()
	p := n.process
	n.mu.Unlock()
	if p == nil {
		return 0, ErrNotRunning
	}
	select {
	case <-p.done:
		return p.state.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%s (pid %d) has not exited: %w", n.Name, p.pid, context.Cause(ctx))
	}
}

// quit makes a hung process dump its goroutines and exit.
func (n *Node) quit() error {
	p, err := n.signal(syscall.SIGQUIT, history.Killed, true)
	if err != nil {
		return err
	}
	select {
	case <-p.done:
		return nil
	case <-time.After(history.Boot):
		return n.Kill()
	}
}

func (n *Node) signal(s syscall.Signal, what string, ends bool) (*process, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.process
	if p == nil || !p.running() {
		return nil, fmt.Errorf("%s of %s: %w", what, n.Name, ErrNotRunning)
	}
	p.ordered = p.ordered || ends
	p.paused = p.paused || s == syscall.SIGSTOP
	n.cluster.note(n.Name, what, fmt.Sprintf("pid %d", p.pid))
	var err error
	if p.hasKeeper && !ends {
		err = syscall.Kill(p.nodePID(), s)
	} else {
		err = p.cmd.Process.Signal(s)
	}
	if err != nil {
		return nil, fmt.Errorf("%s of %s (pid %d): %w", what, n.Name, p.pid, err)
	}
	return p, nil
}

// Guardian is the pid of the node's guardian: the child of supnode that runs supnode's own program.
func (n *Node) Guardian() (int, error) {
	pid, ok := n.PID()
	if !ok {
		return 0, fmt.Errorf("guardian of %s: %w", n.Name, ErrNotRunning)
	}
	kids, err := n.helpers()
	if err != nil {
		return 0, err
	}
	for _, k := range kids {
		if k.Exe == n.Program() && k.Comm != proxyName && !k.Gone() {
			return k.PID, nil
		}
	}
	return 0, fmt.Errorf("%s (pid %d) has no guardian", n.Name, pid)
}

const proxyName = "supnode-proxy"

// Proxies returns the pids of the node's proxies, including retired ones.
func (n *Node) Proxies() (pids []int, err error) {
	if !n.Running() {
		return nil, fmt.Errorf("proxies of %s: %w", n.Name, ErrNotRunning)
	}
	kids, err := n.helpers()
	for _, k := range kids {
		if k.Comm == proxyName && !k.Gone() {
			pids = append(pids, k.PID)
		}
	}
	return pids, err
}

// KillGuardian kills the node's guardian with SIGKILL and waits until it is gone.
func (n *Node) KillGuardian() error {
	g, err := n.Guardian()
	if err != nil {
		return err
	}
	n.cluster.note(n.Name, history.GuardianKilled, fmt.Sprintf("pid %d", g))
	if err := syscall.Kill(g, syscall.SIGKILL); err != nil {
		return err
	}
	return await("the guardian to exit", func() bool { p, ok := proc.Get(g); return !ok || p.Gone() })
}

// KillBoth kills supnode and its guardian with SIGKILL, one right after the other.
func (n *Node) KillBoth(guardianFirst bool) error {
	g, err := n.Guardian()
	if err != nil {
		return err
	}
	guardian := func() error {
		n.cluster.note(n.Name, history.GuardianKilled, fmt.Sprintf("pid %d", g))
		return ignoreGone(syscall.Kill(g, syscall.SIGKILL))
	}
	if guardianFirst {
		return errors.Join(guardian(), n.Kill())
	}
	p, err := n.signal(syscall.SIGKILL, history.Killed, true)
	if err != nil {
		return err
	}
	err = guardian()
	<-p.done
	return err
}

// PauseGuardian sends SIGSTOP to the node's guardian, and returns a function that resumes it.
func (n *Node) PauseGuardian() (resume func() error, err error) {
	g, err := n.Guardian()
	if err != nil {
		return nil, err
	}
	n.cluster.note(n.Name, history.GuardianPaused, fmt.Sprintf("pid %d", g))
	if err := syscall.Kill(g, syscall.SIGSTOP); err != nil {
		return nil, err
	}
	return func() error {
		n.cluster.note(n.Name, history.GuardianResumed, fmt.Sprintf("pid %d", g))
		return ignoreGone(syscall.Kill(g, syscall.SIGCONT))
	}, awaitStopped(g)
}

// Commands lists the processes below the node's supnode that are neither it nor its guardian.
func (n *Node) Commands() ([]proc.Process, error) {
	pid, ok := n.MainPID()
	if !ok {
		return nil, fmt.Errorf("commands of %s: %w", n.Name, ErrNotRunning)
	}
	below, err := proc.Descendants(pid)
	return slices.DeleteFunc(below, func(p proc.Process) bool { return p.Exe == n.Program() || p.Gone() }), err
}

// Freeze sends SIGSTOP to all of the node's commands, and returns a function that resumes them.
func (n *Node) Freeze() (thaw func() error, err error) {
	commands, err := n.Commands()
	if err != nil {
		return nil, err
	}
	n.cluster.note(n.Name, history.Frozen, fmt.Sprintf("%d of them", len(commands)))
	for _, p := range commands {
		if err := ignoreGone(syscall.Kill(p.PID, syscall.SIGSTOP)); err != nil {
			return nil, err
		}
	}
	return func() error {
		n.cluster.note(n.Name, history.Thawed, fmt.Sprintf("%d of them", len(commands)))
		for _, p := range commands {
			if err := ignoreGone(syscall.Kill(p.PID, syscall.SIGCONT)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func ignoreGone(err error) error {
	if errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}

func awaitStopped(pid int) error {
	return await(fmt.Sprintf("pid %d to be stopped", pid), func() bool { p, ok := proc.Get(pid); return !ok || p.State == 'T' || p.Gone() })
}

// await polls for a process state change that should happen promptly.
func await(what string, ok func() bool) error {
	for deadline := time.Now().Add(5 * time.Second); !ok(); {
		if time.Now().After(deadline) {
			return fmt.Errorf("gave up waiting for %s", what)
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}
