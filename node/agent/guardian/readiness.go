//go:build linux

package guardian

import (
	"bytes"
	"cmp"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// notifySocket is the variable by which a command finds where to say that it is ready.
const notifySocket = "NOTIFY_SOCKET"

// readiness is the condition that completes a command's start.
type readiness struct {
	spec       sup.Ready
	probeSpawn spawn         // its probe, if that is a command
	user       *account      // of the command; nil = supnode's own
	socket     *net.UnixConn // of notify; open as long as the command runs, which may go on to speak
	timer      *time.Timer   // of after
	over       bool          // it is ready
	*strangers               // of tcp and http
}

// trialTime is how long a replacement without a readiness check must stay up, capped at half of
// init_timeout.
const trialTime = time.Second

// ready is how a command is known to have started; nil = as soon as it runs.
func (p Program) ready(a agent.Spawn) *sup.Ready {
	if p.Ready != nil || !a.Trial {
		return p.Ready
	}
	after := trialTime
	if a.InitTimeout > 0 {
		after = min(after, time.Duration(a.InitTimeout)/2)
	}
	return &sup.Ready{After: sup.Of(after)}
}

// newReadiness opens what a command needs for it.
func newReadiness(spec sup.Ready, runs *spawn, c Config) (w *readiness, err error) {
	w = &readiness{spec: spec, user: runs.User}
	if !spec.Notify {
		w.strangers = strangersOf(spec)
		w.probeSpawn, err = runs.probe("ready", spec.Command, c.Allow)
		return w, err
	}
	// An abstract name: it needs no directory that the command's user may enter, and goes with the socket.
	name := "@supnode/" + c.NodeID + "/" + tagOf(runs.Env).name()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: name})
	if err != nil {
		return nil, err
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PASSCRED, 1) })
	}
	if err != nil {
		socket.Close()
		return nil, err
	}
	runs.Env = slices.DeleteFunc(runs.Env, func(entry string) bool { return strings.HasPrefix(entry, notifySocket+"=") })
	runs.Env = append(runs.Env, notifySocket+"="+name)
	w.socket = socket
	return w, nil
}

// close frees what it holds.
func (w *readiness) close() {
	if w == nil {
		return
	}
	if w.socket != nil {
		w.socket.Close()
	}
	if w.timer != nil {
		w.timer.Stop()
	}
}

// listen calls ready when the command says so, and reads on until the socket is closed. Anybody on the machine could send
// something there, so only root's, supnode's own and the command's user are heard.
func (w *readiness) listen(ready func()) {
	message, control := make([]byte, 4096), make([]byte, unix.CmsgSpace(unix.SizeofUcred)) // no room for descriptors: the kernel closes them
	for {
		n, controlled, _, _, err := w.socket.ReadMsgUnix(message, control)
		if err != nil {
			return
		}
		if w.hears(control[:controlled]) && slices.ContainsFunc(bytes.Split(message[:n], []byte("\n")), func(line []byte) bool { return string(line) == "READY=1" }) {
			ready()
		}
	}
}

func (w *readiness) hears(control []byte) bool {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil || len(messages) == 0 {
		return false
	}
	who, err := unix.ParseUnixCredentials(&messages[0])
	return err == nil && (who.Uid == 0 || int(who.Uid) == os.Geteuid() || w.user != nil && who.Uid == w.user.UID)
}

// starting reports whether the command is running but not yet ready.
func (c *task) starting() bool { return c.phase >= runs && c.readiness != nil && !c.readiness.over }

// probeOrder is the order for the probe that is due, if that is a command.
func (c *task) probeOrder() *spawn {
	if c.starting() {
		return &c.readiness.probeSpawn
	}
	return &c.probeSpawn
}

// awaitReady begins to wait for a command that runs.
func (r *Runner) awaitReady(c *task) {
	w, name := c.readiness, id{c.spawn.Key, c.spawn.Inc}
	ready := func() { r.touch(name, func(c *task) { c.isReady = true }) }
	switch {
	case w.spec.Notify:
		r.work.Go(func() { w.listen(ready) })
	case w.spec.After > 0:
		w.timer = time.AfterFunc(w.spec.After.Std(), ready)
	default:
		c.schedule = newProbeSchedule(sup.Liveness{Command: w.spec.Command, TCP: w.spec.TCP, HTTP: w.spec.HTTP,
			Interval: w.spec.Interval, Timeout: w.spec.Timeout, Failures: math.MaxInt}, now())
		r.advanceProbes(c)
	}
}

// markReady ends the start of a command.
func (r *Runner) markReady(c *task) {
	if c.slow != nil {
		c.slow.Stop()
	}
	if c.readiness != nil {
		r.stopProbes(c)
		c.readiness.over = true
	}
	r.sink(agent.Started{Key: c.spawn.Key, Inc: c.spawn.Inc, PID: r.pidOf(c)})
	r.startLiveness(c)
}

// killUnready kills a command that was not ready in time.
func (r *Runner) killUnready(c *task) {
	why := "was not ready within " + time.Duration(c.spawn.InitTimeout).String() + " (init_timeout)"
	switch {
	case c.schedule != nil && c.schedule.why != "":
		why += ": " + c.schedule.why
	case c.readiness.spec.Notify:
		why += ": it did not send READY=1 to " + notifySocket
	}
	c.hung, c.forced = why, why
	r.stopProbes(c)
	r.signal(c, unix.SIGKILL, false)
}

// exit finishes a task whose processes are gone. An exit before readiness is a failed start, unless
// it is normal and the child is not permanent.
func (r *Runner) exit(c *task, status syscall.WaitStatus, fenced bool) {
	e := c.exited(status, fenced)
	if e.Reason == sup.ExitNormal && e.Detail == "" {
		e.Detail = c.hint()
	}
	if c.tail != nil {
		e.Output = c.tail.lines()
	}
	switch {
	case !c.starting():
	case e.Reason == sup.ExitNormal && c.spawn.MayEnd:
		r.sink(agent.Started{Key: c.spawn.Key, Inc: c.spawn.Inc})
	case e.Reason == sup.ExitNormal || e.Reason == sup.ExitError:
		why := cmp.Or(e.Detail, describe(status))
		if why != c.hung {
			why = "ended before it was ready: " + why
		}
		if text := c.tail.String(); text != "" {
			why += ": " + text
		}
		e = c.initFailed(why)
	}
	r.finish(c, e)
}
