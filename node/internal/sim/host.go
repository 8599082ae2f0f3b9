package sim

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// host is a machine with a clock, a disk, at most one process and one guardian, and their children.
type host struct {
	w       *World
	i       int
	name    sup.NodeName
	addr    string
	uuid    string // of its data_dir
	disk    disk
	reads   int // the format.Version of its program
	clock   clock
	gen     uint64 // state.db: the highest generation seen
	boots   uint64 // the number of reboots
	cluster int    // the number of cluster recoveries seen
	on      bool   // powered; a host without power answers nothing
	proc    *process
	guard   *guardian
	keeper  keeper
	lives   []*life // running commands and Go children, in start order

	booting bool
	waits   bool // its data_dir is empty, so the process only tries to join
	emptied bool // its data_dir is not the first one
	gone    bool // the machine is unreachable but still running
	drained bool // requested by an operator
	away    bool // it left gracefully and stays down until an operator starts it
	dials   []*dial
	crash   *sup.Crash // the guardian's crash report for the last process, or nil
}

func newHost(w *World, i int) *host {
	h := &host{w: w, i: i, on: true, name: sup.NodeName(fmt.Sprintf("n%d", i+1)), addr: fmt.Sprintf("127.0.0.1:%d", 7001+i), reads: format.Version}
	if w.plan.Mixed {
		h.reads = w.earlierFormat()
	}
	h.empty()
	h.waits = false
	h.clock = clock{origin: 0, start: w.between(second, 1000*second), rate: 1_000_000}
	if w.plan.Skew {
		h.clock.rate = pick(w, []int64{slowest, fastest, w.between(slowest, fastest)})
	}
	return h
}

// local returns the host's current time.
func (h *host) local() int64 { return h.clock.read(h.w.now) }

// loopback identifies the host's loopback interface. Without tunnels, all hosts share one.
func (h *host) loopback() uint64 {
	if h.w.plan.Tunnels && !h.w.mutant.is("tunnel_is_proof") {
		return uint64(2 + h.i)
	}
	return 1
}

// refuses reports whether a dial to the node port is refused: the kernel is up and nothing listens (P0: the guardian
// keeps the port as long as it has a descendant).
func (h *host) refuses() bool {
	if !h.on {
		return false
	}
	return (h.proc == nil || !h.proc.listening) && (h.guard == nil || !h.guard.alive || h.w.mutant.is("p0_off"))
}

// bootIn starts the process after d, like systemd, once the previous guardian has released its lock
// (P1).
func (h *host) bootIn(d int64) {
	if h.booting {
		return
	}
	h.booting = true
	h.w.after(d, tagBoot, h.boot)
}

func (h *host) boot() {
	w := h.w
	locked := h.guard != nil && h.guard.alive && !w.mutant.is("p1_off")
	if !h.on || locked || h.proc != nil {
		w.after(5*millisecond, tagBoot, h.boot)
		return
	}
	if len(h.lives) > 0 && !w.mutant.is("p1_off") { // every process whose environment carries the UUID (P1)
		for _, l := range h.lives {
			l.kill(w.upTo(5*millisecond), sup.ExitKilled)
		}
		w.after(6*millisecond, tagBoot, h.boot)
		return
	}
	h.booting, h.away = false, false
	h.proc, h.crash, h.keeper = newProcess(h), nil, keeper{}
	w.tracef("%s boots: process %d", h.name, h.proc.id)
	h.proc.start()
}

// kill is kill -9 of the process and its keeper: its memory and its Go children are gone, its streams break, its guardian notices.
func (h *host) kill(back int64) {
	p := h.proc
	if p == nil {
		return
	}
	w := h.w
	w.tracef("%s process %d ends", h.name, p.id)
	p.end()
	if h.guard != nil {
		h.guard.orphan()
		h.exemptCommands()
	}
	h.changed()
	if back >= 0 {
		h.bootIn(back)
	}
}

// end discards the memory of a process.
func (p *process) end() {
	h, w := p.h, p.h.w
	w.lastFault = w.now
	p.dead, h.proc = true, nil
	if p.lead != nil {
		p.lead.die()
	}
	if p.former != nil {
		p.former.die()
	}
	if p.rep != nil {
		w.raft.leave(p.rep)
	}
	w.net.endOf(p)
	for _, l := range h.living(inProcess) {
		l.end(sup.ExitKilled)
	}
}

// killGuardian is kill -9 of the guardian: its commands die with it (PDEATHSIG), a few milliseconds at most later.
func (h *host) killGuardian() {
	g := h.guard
	if g == nil || !g.alive {
		return
	}
	h.w.tracef("%s guardian dies", h.name)
	g.alive = false
	h.guard = nil
	lost := h.living(command)
	for _, l := range lost {
		l.orphaned = true
		l.kill(h.w.upTo(9*millisecond), sup.ExitKilled)
	}
	h.changed()
	if h.proc != nil && !h.keeper.recovering {
		h.proc.runner.onGuardianLost(lost)
	}
}

// cut simulates a power failure. All processes die, and the reboot resets the clock.
func (h *host) cut(back int64) {
	w := h.w
	w.tracef("%s power cut", h.name)
	h.on = false
	for _, l := range append([]*life(nil), h.lives...) {
		l.end(sup.ExitKilled)
	}
	if h.guard != nil {
		h.guard.alive = false
		h.guard = nil
	}
	h.kill(-1)
	w.after(back, tagBoot, func() {
		h.on = true
		h.boots++
		h.clock = clock{origin: w.now, start: w.between(0, second), rate: h.clock.rate}
		h.changed()
		h.bootIn(w.between(50*millisecond, 400*millisecond))
	})
}

// living lists the host's running children of a kind, in start order.
func (h *host) living(k lifeKind) []*life {
	var out []*life
	for _, l := range h.lives {
		if l.kind == k {
			out = append(out, l)
		}
	}
	return out
}

// changed tells held dials that the port's state may have changed.
func (h *host) changed() {
	held := h.dials
	h.dials = nil
	for _, d := range held {
		d.redial()
	}
}

// process is one run of supnode.
type process struct {
	h         *host
	id        uint64
	dead      bool
	paused    bool
	listening bool
	agent     *agentDriver
	runner    *runner
	rep       *replica    // of a voter
	lead      *leadership // while it believes that it leads
	former    *leadership // its previous leadership, whose driver may still run
	backlog   []delivery  // deliveries received while paused
	next      *process    // that replaced it in place
	draining  bool
	leaving   bool  // it is leaving, and may stop children on its own
	stopped   int64 // true time since which it is paused
}

// delivery waits in a stopped process. Deliveries of one source keep their order.
type delivery struct {
	source uint64
	do     func()
}

// The sources of deliveries that are not streams, whose numbers start above.
const (
	sourceTimer uint64 = iota
	sourceRunner
	sourceRaft
	sourceClient
	sourceSignal
	sources
)

func newProcess(h *host) *process {
	p := &process{h: h, id: h.w.id()}
	p.runner = newRunner(p)
	p.agent = newAgentDriver(p)
	if h.disk.runs {
		p.rep = newReplica(p)
	}
	return p
}

// start opens the process's port, and continues startup if it has a data directory.
func (p *process) start() {
	w, h := p.h.w, p.h
	p.listening = true
	h.changed()
	switch {
	case !h.waits:
		p.begin()
	case w.mutant.is("begins_again") && !slices.ContainsFunc(w.hosts, func(o *host) bool { return o != h && o.up() && w.net.joined(h, o) }):
		w.raft.elect(p)
	}
}

// begin starts the guardian, Raft and the agent.
func (p *process) begin() {
	w := p.h.w
	if w.plan.commands() {
		p.runner.newGuardian()
	}
	if p.rep != nil {
		w.raft.join(p.rep)
	}
	p.post(w.upTo(20*millisecond), tagBoot, sourceSignal, p.agent.begin)
}

// post delivers an event after d. A paused process receives it on resuming, and a dead one never
// does.
func (p *process) post(d int64, tag tag, source uint64, do func()) {
	p.h.w.after(d, tag, func() {
		switch {
		case p.next != nil && source == sourceRunner:
			p.next.post(0, tag, source, do)
		case p.dead:
		case p.paused || len(p.backlog) > 0:
			p.backlog = append(p.backlog, delivery{source, do})
		default:
			do()
		}
	})
}

// pause is SIGSTOP.
func (p *process) pause() {
	if p.dead || p.paused {
		return
	}
	// A node that is paused while it fences misses its budget and exits, which ends keep commands too (A3).
	if since := p.h.local() - p.runner.deadline; p.h.w.plan.Keep.Undisturbed && since >= 0 && since < p.runner.fence {
		return
	}
	p.h.w.tracef("%s stopped", p.h.name)
	p.h.w.lastFault = p.h.w.now
	p.paused, p.stopped = true, p.h.w.now
	for _, l := range p.h.living(inProcess) {
		l.suspended = true
	}
	p.h.exemptCommands()
}

// resume simulates SIGCONT. Held deliveries arrive in a burst, with their sources interleaved
// randomly.
func (p *process) resume() {
	if p.dead || !p.paused {
		return
	}
	w := p.h.w
	w.tracef("%s continues after %.3fs with %d held", p.h.name, float64(w.now-p.stopped)/1e9, len(p.backlog))
	p.paused = false
	p.h.endExemption()
	late := p.h.local() >= p.runner.deadline
	for _, l := range p.h.living(inProcess) {
		l.resumed(late)
	}
	if p.rep != nil {
		w.raft.catchUp(p.rep)
	}
	p.drain()
}

func (p *process) drain() {
	if p.draining || len(p.backlog) == 0 {
		return
	}
	p.draining = true
	w := p.h.w
	w.after(w.between(1, 20*microsecond), tagWake, func() {
		p.draining = false
		if p.dead || p.paused || len(p.backlog) == 0 {
			return
		}
		src := pick(w, p.backlog).source
		for i, d := range p.backlog {
			if d.source == src {
				p.backlog = append(p.backlog[:i:i], p.backlog[i+1:]...)
				d.do()
				break
			}
		}
		p.drain()
	})
}
