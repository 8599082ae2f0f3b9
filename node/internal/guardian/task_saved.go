//go:build linux

package guardian

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// savedTask is a task in a handover. The next release decodes the saved types by their field names, so
// those never change; save shows which field of a task each one holds.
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
	Killed      uint64 // exitState.priorOOMKills
	Files       string
	BundleDir   *string // nil if it has no bundles
	Cgroup      *cgroup.SavedGroup
	ChildSocket inplace.FD
	Siblings    inplace.FD   // the listener of a private network that is set up, or of a mapped port
	DNS         []inplace.FD `cbor:",omitempty"` // the UDP and TCP sockets of its name server
	Output      inplace.FD   // 0 if the command has closed its output
	Stderr      inplace.FD   `cbor:",omitempty"` // the same, for a command with attach
	Tail        []byte
	Credentials *savedCredentials `cbor:",omitempty"`
	Signals     []unix.Signal

	SlowAt                               agent.Instant
	Waited                               int64 `cbor:",omitempty"`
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

// save returns the state of a task for a handover. It requires a frozen runner and its lock.
func (t *task) save(h *inplace.Handover) (savedTask, error) {
	if t.phase == phasePreparing {
		return t.saveOrders(), nil
	}
	if t.phase != phaseRunning {
		return savedTask{}, errors.New("it is still being started or cleaned up")
	}
	s, err := t.saveProcess(h)
	s.Running.Tail, s.Running.Signals = t.output.tail.save(), t.process.signals
	return s, err
}

func (t *task) saveOrders() savedTask {
	return savedTask{
		Spawn: t.spawn.Spawn, Refusal: t.refusal, Kill: t.kill.requested, Assigned: t.assignedPort,
		Stop: t.stop.requested, StopIn: t.stop.timeout, StopBy: t.stop.deadline, DrainBy: t.drain.connsBy,
	}
}

// saveProcess returns the state of a prepared task. It requires the event loop and the runner's lock.
func (t *task) saveProcess(h *inplace.Handover) (savedTask, error) {
	s, program := t.saveOrders(), t.program
	program.Files = nil // the files are on disk already
	encoded, err := json.Marshal(program)
	n := t.notify
	p := &savedProcess{
		Number: t.number, Program: encoded, Files: t.filesDir, Cgroup: t.cgroup.Save(h),
		Path: t.start.request.Path, Dir: t.start.request.Dir, Credentials: t.credentials.save(),
		SlowAt: t.start.deadline, TooSlow: t.start.timedOut, IsReady: t.start.conditionMet, Waited: t.start.waited.Load(),
		PID: t.process.pid, Mark: t.process.mark, Ran: t.process.runTime(),
		Escaped: t.process.escaped, Suspended: t.process.suspended,
		Asked: t.stop.begun, Signalled: t.stop.signalled,
		Hung: t.kill.failure, Forced: t.kill.detail,
		Killed: t.exit.priorOOMKills,
		Notify: savedNotify{
			Status: n.status, Errno: n.errno, Watchdog: n.watchdog, Aborted: n.aborted,
			Deadline: n.deadline, InitBy: n.initBy, StopBy: n.stopBy,
		},
	}
	t.saveDescriptors(p, h)
	if t.bundles != nil {
		p.BundleDir = &t.bundles.dir
		if t.program.Writable {
			h.Copies = append(h.Copies, t.bundles.dir)
		}
	}
	t.saveProbes(p)
	s.Running = p
	return s, err
}

// saveDescriptors keeps the pipes and sockets of a task open for the next binary.
func (t *task) saveDescriptors(p *savedProcess, h *inplace.Handover) {
	p.Output = h.KeepIfOpen(t.output.read) // a pipe is closed once the command has closed its end
	if o := t.output.stderr; o != nil {
		p.Stderr = h.KeepIfOpen(o.read)
	}
	if t.childSocket != nil {
		p.ChildSocket = h.Keep(t.childSocket)
	}
	if t.network != nil && t.network.socket != nil {
		p.Siblings = h.Keep(t.network.socket)
		if t.network.dnsUDP != nil {
			p.DNS = []inplace.FD{h.Keep(t.network.dnsUDP), h.Keep(t.network.dnsTCP)}
		}
	}
}

func (t *task) saveProbes(p *savedProcess) {
	p.ProbeSpawn = saveProbeSpawn(t.probes.livenessSpawn)
	p.Schedule = t.probes.schedule.save()
	if check := t.readiness; check != nil {
		p.Readiness = &savedReadiness{
			ProbeSpawn: saveProbeSpawn(check.probeSpawn),
			Launching:  check.launching, Listen: check.awaitsListen, Over: check.passed,
		}
		for _, l := range check.prior {
			p.Readiness.Prior = append(p.Readiness.Prior, l.Inode)
		}
	}
	if v := t.probes.recheck; v != nil {
		p.Recheck = v.save()
		p.Recheck.Unready, p.Recheck.MayRecover = v.unready, v.mayRecover
	}
}

func saveProbeSpawn(s wire.Spawn) *wire.Spawn {
	if s.Path == "" {
		return nil
	}
	return &s
}

// save returns nil for a nil schedule. A probe that is under way is repeated.
func (schedule *probeSchedule) save() *savedSchedule {
	if schedule == nil {
		return nil
	}
	s := &savedSchedule{Due: schedule.due, Failed: schedule.failed, Why: schedule.why, Answered: schedule.answered}
	if schedule.underway && (!schedule.abandoned || schedule.repeat) {
		s.Due = boottime.Now()
	}
	return s
}
