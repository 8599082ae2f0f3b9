package inplace

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// keeperName appears in process lists. Like the guardian's, it must not match `pkill supnode`.
	keeperName = "node-keeper"
	// The keeper gives up after maxRestarts, unless one of those processes has run for stableAfter.
	maxRestarts, stableAfter = 5, 10 * time.Second
	// dumpWithin is how long a hung node gets to print its goroutines.
	dumpWithin = time.Second
)

// Like the proxy, the keeper runs from init, so that it skips the initialization of the application.
func init() {
	if len(os.Args) > 1 && os.Args[0] == keeperName {
		os.Exit(runKeeper(os.Args[1:]))
	}
}

// keeper is the main process of a node that restarts after a crash. When it exits, the kernel kills the node,
// and the guardian kills all commands.
type keeper struct {
	args     []string
	program  int // the keeper's own binary, which is also that of the first node
	signals  chan os.Signal
	nohup    bool // SIGHUP was ignored at the start
	stopping bool
	store    store // it belongs to serve while a node runs

	patience time.Duration // for the node's WATCHDOG=1, or 0
	watchdog *time.Timer
}

// runKeeper returns the exit status of the last node, as a shell would.
func runKeeper(args []string) int {
	_ = os.WriteFile("/proc/self/comm", []byte(keeperName), 0) // only for ps
	k, err := newKeeper(args)
	if err != nil {
		logKeeper("cannot start: %s", err)
		return 1
	}
	var exit *Crash
	for restarts := 0; ; restarts++ {
		began := time.Now()
		if exit, err = k.runNode(exit); err != nil {
			logKeeper("cannot start the node: %s", err)
			return 1
		}
		if time.Since(began) >= stableAfter {
			restarts = 0
		}
		switch {
		case k.stopping || !k.store.revert():
			return exit.Status
		case restarts == maxRestarts:
			logKeeper("the node keeps crashing (%s); ending its commands", exit)
			return exit.Status
		}
		logKeeper("the node has crashed (%s); starting it again", exit)
	}
}

func logKeeper(format string, args ...any) {
	fmt.Fprintf(os.Stderr, keeperName+": "+format+"\n", args...)
}

func newKeeper(args []string) (*keeper, error) {
	// The guardian and the proxies of a crashed node become children of the keeper.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, os.NewSyscallError("prctl subreaper", err)
	}
	program, err := openProgram()
	k := &keeper{
		args: args, program: program, signals: make(chan os.Signal, 64), nohup: signal.Ignored(unix.SIGHUP),
		store: store{current: records{}}, watchdog: time.NewTimer(time.Hour),
	}
	signal.Notify(k.signals, unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGABRT, unix.SIGUSR1, unix.SIGUSR2)
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE) // of a closed stderr
	if usec, err := strconv.ParseInt(os.Getenv("WATCHDOG_USEC"), 10, 64); err == nil {
		k.patience = time.Duration(usec) * time.Microsecond * 3 / 4 // before systemd ends the whole unit
	}
	return k, err
}

// runNode starts a node, and returns once it has exited and its last record has been read. previous is the
// exit of the last node, if any.
func (k *keeper) runNode(previous *Crash) (*Crash, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	defer unix.Close(pair[0])
	pid, err := k.forkNode(pair[1])
	unix.Close(pair[1])
	if err != nil {
		return nil, err
	}
	k.watchdog.Stop()
	served := make(chan struct{})
	go func() {
		defer close(served)
		k.serve(pair[0], previous)
	}()
	status := k.await(pid)
	_ = unix.Kill(-pid, unix.SIGKILL)          // its helpers, such as podman pull
	_ = unix.Shutdown(pair[0], unix.SHUT_RDWR) // what it has sent stays readable
	<-served
	if status.Signaled() {
		return &Crash{Status: 128 + int(status.Signal()), Signal: status.Signal()}, nil
	}
	return &Crash{Status: status.ExitStatus()}, nil
}

func (k *keeper) forkNode(socket int) (pid int, err error) {
	program := k.program
	if recorded := k.store.current[programRecord].fds; len(recorded) > 0 {
		program = recorded[0]
	}
	if k.nohup { // the node must see that too
		signal.Ignore(unix.SIGHUP)
		defer signal.Notify(k.signals, unix.SIGHUP)
	}
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "WATCHDOG_PID=") })
	return syscall.ForkExec(fmt.Sprint("/proc/self/fd/", programFD), k.args, &syscall.ProcAttr{
		Env:   append(env, fmt.Sprint(envKeeper, "=", os.Getpid())),
		Files: []uintptr{0, 1, 2, keeperFD: uintptr(socket), programFD: uintptr(program)},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}, // init runs on the main thread, which lasts
	})
}

// await passes signals to the node and reaps all children, until the node has exited.
func (k *keeper) await(node int) (status unix.WaitStatus) {
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, unix.SIGCHLD)
	defer signal.Stop(exits)
	for abort := unix.SIGABRT; ; {
		for pid := 1; pid > 0; {
			pid, _ = unix.Wait4(-1, &status, unix.WNOHANG, nil)
			if pid == node {
				return status
			}
		}
		select {
		case <-exits:
		case <-k.watchdog.C:
			logKeeper("the node is not responding; sending it %s", unix.SignalName(abort))
			_ = unix.Kill(node, abort)
			abort = unix.SIGKILL
			k.watchdog.Reset(dumpWithin)
		case s := <-k.signals:
			k.stopping = k.stopping || s == unix.SIGTERM || s == unix.SIGINT || s == unix.SIGABRT
			_ = unix.Kill(node, s.(syscall.Signal))
			_ = unix.Kill(node, unix.SIGCONT) // as systemd does
		}
	}
}

// serve gives a node the records of its predecessor, and then stores its own. The keeper retains its copies,
// so a crash during the recovery loses nothing.
func (k *keeper) serve(socket int, previous *Crash) {
	for _, record := range k.store.current {
		if record.send(socket) != nil {
			_ = unix.Shutdown(socket, unix.SHUT_RDWR) // the node must not start with only some of them
		}
	}
	_ = frame{Start: true, Crash: previous}.send(socket) // it fails only if the node will
	for {
		f, err := readFrame(socket)
		switch {
		case errors.Is(err, io.EOF):
			return
		case err != nil: // the records are outdated now
			logKeeper("cannot read a record: %s", err)
			os.Exit(1)
		case f.Notify != "":
			k.notify(f)
		default:
			if f.truncated {
				logKeeper("too many open files; commands will not survive a crash")
			}
			k.store.apply(f)
		}
	}
}

// notify passes a state to systemd. Failures are harmless.
func (k *keeper) notify(f frame) {
	defer f.close()
	if f.Notify == "WATCHDOG=1" && k.patience > 0 {
		k.watchdog.Reset(k.patience)
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(socket)
	_ = unix.Sendmsg(socket, []byte(f.Notify), f.rights(), &unix.SockaddrUnix{Name: os.Getenv("NOTIFY_SOCKET")}, 0)
}
