//go:build linux

package guardian

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/logstore"
	"github.com/supnode/supnode/node/agent/guardian/internal/mark"
	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// savedTask is a task in a handover. Its fields correspond to those of task.
type savedTask struct {
	Spawn           lease.Spawn
	Refusal, Kill   string
	Assigned        int
	Stop            bool
	StopIn          int64
	StopBy, DrainBy agent.Instant
	Running         *savedProcess // nil if it has not been started; the next binary then prepares it
}

type savedProcess struct {
	Number      uint64
	PID         int
	Mark        mark.Command
	Path, Dir   string
	Program     []byte // JSON
	Ran         time.Duration
	Killed      uint64
	Files       string
	BundleDir   *string // nil if it has no bundles
	Cgroup      *cgroup.SavedGroup
	ChildSocket inplace.FD
	Siblings    inplace.FD   // the listener of a private network that is set up
	DNS         []inplace.FD `cbor:",omitempty"` // the UDP and TCP sockets of its name server
	Output      inplace.FD   // none if the command has closed it
	Stderr      inplace.FD   `cbor:",omitempty"` // the same, for a command with attach
	Tail        []byte
	Signals     []unix.Signal

	SlowAt                               agent.Instant
	TooSlow, IsReady                     bool
	Escaped, Asked, Suspended, Signalled bool
	Hung, Forced                         string

	ProbeSpawn        *wire.Spawn
	Readiness         *savedReadiness
	Schedule, Recheck *savedSchedule
	Notify            savedNotify
}

type savedReadiness struct {
	ProbeSpawn *wire.Spawn
	Launching  bool
	Listen     bool `cbor:",omitempty"`
	Over       bool
	Prior      []sockdiag.Inode
}

type savedSchedule struct {
	Due        agent.Instant
	Failed     int
	Why        string
	Answered   bool
	Unready    bool          // of a recheck
	MayRecover agent.Instant // of a recheck
}

type savedNotify struct {
	Status                   string
	Errno                    int
	Watchdog                 time.Duration
	Aborted                  bool
	Deadline, InitBy, StopBy agent.Instant
}

// save requires a frozen runner and its lock.
func (c *task) save(h *inplace.Handover) (savedTask, error) {
	s := savedTask{Spawn: c.spawn.Spawn, Refusal: c.refusal, Kill: c.kill, Assigned: c.assigned, Stop: c.stop, StopIn: c.stopIn, StopBy: c.stopBy, DrainBy: c.drainBy}
	if c.phase == preparation {
		return s, nil
	}
	if c.phase != runs {
		return s, errors.New("it is still being started or cleaned up")
	}
	program := c.program
	program.Files = nil // they have been written
	encoded, err := json.Marshal(program)
	n := c.notify
	p := &savedProcess{
		Number: c.number, PID: c.pid, Mark: c.mark, Path: c.ready.Path, Dir: c.ready.Dir, Program: encoded,
		Ran: time.Since(c.began), Killed: c.killed, Files: c.files, Cgroup: c.cgroup.Save(h), Tail: c.output.tail.text,
		Signals: c.signals, SlowAt: c.slowAt, TooSlow: c.tooSlow, IsReady: c.isReady, Escaped: c.escaped, Asked: c.asked,
		Suspended: c.suspended, Signalled: c.signalled, Hung: c.hung, Forced: c.forced,
		ProbeSpawn: saveProbeSpawn(c.probeSpawn), Schedule: c.schedule.save(),
		Notify: savedNotify{
			Status: n.status, Errno: n.errno, Watchdog: n.watchdog, Aborted: n.aborted,
			Deadline: n.deadline, InitBy: n.initBy, StopBy: n.stopBy,
		},
	}
	if !c.output.eof {
		p.Output = h.Keep(c.output.read)
	}
	if o := c.output.stderr; o != nil && !o.eof {
		p.Stderr = h.Keep(o.read)
	}
	if c.childSocket != nil {
		p.ChildSocket = h.Keep(c.childSocket)
	}
	if c.network != nil && c.network.socket != nil {
		p.Siblings = h.Keep(c.network.socket)
		if c.network.dnsUDP != nil {
			p.DNS = []inplace.FD{h.Keep(c.network.dnsUDP), h.Keep(c.network.dnsTCP)}
		}
	}
	if c.bundles != nil {
		p.BundleDir = &c.bundles.dir
		if c.program.Writable {
			h.Copies = append(h.Copies, c.bundles.dir)
		}
	}
	if w := c.readiness; w != nil {
		p.Readiness = &savedReadiness{ProbeSpawn: saveProbeSpawn(w.probeSpawn), Launching: w.launching, Listen: w.listen, Over: w.over}
		for _, l := range w.prior {
			p.Readiness.Prior = append(p.Readiness.Prior, l.Inode)
		}
	}
	if v := c.recheck; v != nil {
		p.Recheck = v.save()
		p.Recheck.Unready, p.Recheck.MayRecover = v.unready, v.mayRecover
	}
	s.Running = p
	return s, err
}

func saveProbeSpawn(s wire.Spawn) *wire.Spawn {
	if s.Path == "" {
		return nil
	}
	return &s
}

// save returns nil if v is nil. A probe that is under way is repeated.
func (v *probeSchedule) save() *savedSchedule {
	if v == nil {
		return nil
	}
	s := &savedSchedule{Due: v.due, Failed: v.failed, Why: v.why, Answered: v.answered}
	if v.underway && (!v.late || v.repeat) {
		s.Due = boottime.Now()
	}
	return s
}

func (v *probeSchedule) restore(s *savedSchedule, gap int64) {
	v.due, v.failed, v.why, v.answered = s.Due+gap, s.Failed, s.Why, s.Answered
}

// restore adds a saved task to a runner that has not begun. The deadlines of starts, probes and the
// watchdog are postponed by gap, because a full output pipe may have blocked the command.
func (r *Runner) restore(s *savedTask, h *inplace.Handover, gap int64) error {
	c := newTask(agent.Spawn{Spawn: s.Spawn})
	c.refusal, c.kill, c.stop, c.stopIn, c.stopBy, c.drainBy = s.Refusal, s.Kill, s.Stop, s.StopIn, s.StopBy, s.DrainBy
	c.assigned = s.Assigned
	if c.refusal == "" {
		r.tasks[c.id()] = c
		r.touch(c.id(), func(*task) {}) // the event loop then sets its timers
	}
	p := s.Running
	if p == nil {
		r.fresh = append(r.fresh, c)
		return nil
	}
	if err := json.Unmarshal(p.Program, &c.program); err != nil {
		return err
	}
	postponed := func(at agent.Instant) agent.Instant {
		if at == 0 {
			return 0
		}
		return at + gap
	}
	c.phase, c.handed, c.number, c.ready = runs, true, p.Number, wire.Spawn{Path: p.Path, Dir: p.Dir}
	c.began, c.killed, c.files = time.Now().Add(-p.Ran-time.Duration(gap)), p.Killed, p.Files
	c.cgroup, c.signals = p.Cgroup.Restore(h, r.config.Logger), p.Signals
	c.slowAt, c.tooSlow, c.isReady, c.escaped = postponed(p.SlowAt), p.TooSlow, p.IsReady, p.Escaped
	c.asked, c.suspended, c.signalled, c.hung, c.forced = p.Asked, p.Suspended, p.Signalled, p.Hung, p.Forced
	n := p.Notify
	c.notify = notifyState{
		status: n.Status, errno: n.Errno, watchdog: n.Watchdog, aborted: n.Aborted,
		deadline: postponed(n.Deadline), initBy: postponed(n.InitBy), stopBy: n.StopBy,
	}
	if p.BundleDir != nil {
		c.bundles = &taskBundles{dir: *p.BundleDir}
	}
	c.restoreProbes(p, gap)
	r.loop.numbers[c.number] = c
	r.track(c, p.PID, p.Mark)
	return r.restoreDescriptors(c, p, h)
}

func (c *task) restoreProbes(p *savedProcess, gap int64) {
	if p.ProbeSpawn != nil {
		c.probeSpawn = *p.ProbeSpawn
	}
	if w := p.Readiness; w != nil {
		c.readiness = &readiness{launching: w.Launching, listen: w.Listen, over: w.Over}
		if w.Listen {
			c.readiness.spec = *c.program.listenProbe(c.spawn)
		} else if spec := c.program.ready(c.spawn); spec != nil { // a container may have none
			c.readiness.spec = *spec
		}
		if w.ProbeSpawn != nil {
			c.readiness.probeSpawn = *w.ProbeSpawn
		}
		for _, inode := range w.Prior {
			c.readiness.prior = append(c.readiness.prior, sockdiag.Listener{Inode: inode})
		}
	}
	if p.Schedule != nil {
		if c.starting() {
			c.schedule = c.readiness.newSchedule()
		} else {
			c.schedule = newProbeSchedule(*c.program.Liveness, 0)
		}
		c.schedule.restore(p.Schedule, gap)
	}
	if p.Recheck != nil {
		c.recheck = c.newRecheck(0)
		c.recheck.restore(p.Recheck, gap)
		c.recheck.unready, c.recheck.mayRecover = p.Recheck.Unready, p.Recheck.MayRecover
	}
}

func (r *Runner) restoreDescriptors(c *task, p *savedProcess, h *inplace.Handover) (err error) {
	log := logstore.OpenWriter(r.logs, c.spawn.Key)
	if pipe := h.TakeFile(p.Output, "output"); pipe != nil {
		c.output = outputFrom(pipe, -1, log, c.spawn.Mask())
	} else if c.output, err = newOutput(log, c.spawn.Mask()); err != nil {
		return err
	}
	if pipe := h.TakeFile(p.Stderr, "stderr"); pipe != nil {
		c.output.stderr = outputFrom(pipe, -1, noLog{c.output}, c.spawn.Mask())
	}
	c.output.closeWriteEnd()
	c.output.tail.text = p.Tail
	if p.Siblings != 0 {
		c.network = &privateNetwork{}
		if len(p.DNS) == 2 {
			c.network.dnsUDP, c.network.dnsTCP = h.TakeFile(p.DNS[0], "dns"), h.TakeFile(p.DNS[1], "dns")
		}
		if c.network.socket, err = h.TakeSocket(p.Siblings); err != nil {
			return err
		}
	}
	if p.ChildSocket == 0 {
		return nil
	}
	socket, err := h.TakeSocket(p.ChildSocket)
	if err != nil {
		return err
	}
	c.childSocket = newChildSocket(func(pid int) bool { return r.owns(c, pid) }, r.config.Logger.With("child", c.spawn.Key.String()))
	c.childSocket.UnixListener = socket.(*net.UnixListener)
	return nil
}

// reattach starts the goroutines and timers of a restored task that is running.
func (r *Runner) reattach(c *task) {
	r.pump(c.output)
	r.serveChildSocket(c)
	r.serveNetwork(c)
	r.adoptHostname(c)
	if c.starting() {
		if c.slowAt != 0 {
			r.startInitTimer(c, c.slowAt)
		}
		if !c.launching() {
			r.startReadyTimer(c)
		}
	}
	if c.bundles == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.bundles.cancel = cancel
	r.work.Go(func() {
		// The cache keeps unused trees for a while after a start, so they are still there.
		original, _ := ParseProgram(c.spawn.Args)
		original.Image = "" // as in acquire
		for _, d := range sup.ExecArgs(original).Bundles() {
			if release, err := r.config.Bundles.Acquire(ctx, d); err == nil {
				defer release()
			}
		}
		<-ctx.Done()
		if !c.program.Writable {
			return
		}
		if err := bundle.RemoveCopy(c.bundles.dir); err != nil {
			r.config.Logger.Warn("cannot remove the writable copy of a bundle", "dir", c.bundles.dir, "error", err)
		}
	})
}
