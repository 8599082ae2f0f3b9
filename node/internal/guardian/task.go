//go:build linux

package guardian

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// id identifies an incarnation.
type id struct {
	key sup.Key
	inc sup.Incarnation
}

// task is the runner's record of an incarnation, from Spawn until its exit is reported. Each concern has
// its own type, in the task_ file of that name.
//
// The event loop owns the fields of a task and of its parts, unless they say otherwise. Other goroutines
// record their requests in the fields that Runner.mu guards, through Runner.touch.
type task struct {
	// These do not change once Spawn has returned.
	spawn        agent.Spawn
	refusal      string // why the spawn is rejected, if it is
	assignedPort int    // the port that the node chose, or 0

	phase   phase
	number  uint64 // the ID in messages to the guardian, from phaseSent on
	touched bool   // it is among Runner.touched; guarded by Runner.mu

	resources
	bundles *taskBundles    // nil if it has no bundles, image or volumes
	network *privateNetwork // nil unless it is a private container that was started

	start      startState
	process    processState
	probes     probeState
	notify     notifyState
	ports      portCaches
	drain      drainState
	webSockets webSockets
	stop       stopState
	kill       killState
	exit       exitState
}

// resources is what the preparation of a task produces. These fields are set before the command starts
// and are never assigned again, so any goroutine may read those of a running task.
type resources struct {
	program     Program
	readiness   *readiness    // nil if the command is ready as soon as it runs
	cgroup      *cgroup.Group // nil unless it has limits or named volumes
	credentials *credentials
	output      *output
	childSocket *childSocket // nil if it has none
	filesDir    string       // the directory of its files, if any
}

// preparedTask carries the result of a preparation to the event loop. After an error, it holds the
// resources that were acquired until then.
type preparedTask struct {
	task *task
	resources
	request       wire.Spawn
	livenessSpawn wire.Spawn
	priorOOMKills uint64
	err           error
}

// phase is the progress of a task. It only increases, and may skip to phaseFinished at any point.
type phase uint8

const (
	phasePreparing phase = iota // the command is being resolved
	phaseQueued                 // it waits to be sent to a guardian
	phaseSent                   // the guardian has not answered yet
	phaseRunning                // its process exists, but need not be ready
	phaseCleaning               // its processes are dead; the cgroup and the output are being collected
	phaseFinished               // its exit has been reported
)

func newTask(s agent.Spawn) *task {
	t := &task{spawn: s, ports: newPortCaches()}
	t.webSockets.open, t.webSockets.close = context.WithCancel(context.Background())
	return t
}

func (t *task) id() id { return id{t.spawn.Key, t.spawn.Inc} }

func (t *task) isContainer() bool { return t.program.Image != "" }

// starting reports whether the command is running but not yet ready.
func (t *task) starting() bool {
	return t.phase >= phaseRunning && t.readiness != nil && !t.readiness.passed
}

// launching reports whether the command is a container that podman has yet to start.
func (t *task) launching() bool { return t.readiness != nil && t.readiness.launching }

// isEnding reports whether the node has begun to stop the command or has killed it.
func (t *task) isEnding() bool { return t.stop.begun || t.kill.sent() }

func (t *task) namedVolumes() []sup.Key {
	return fsm.VolumesOf(t.spawn.Key.Supervisor, &sup.ChildSpec{Behavior: sup.ExecBehavior, Args: t.spawn.Args})
}

// shutdownTimeout returns the command's shutdown_timeout as a finite duration. A negative value in the
// spawn means infinity.
func (t *task) shutdownTimeout() time.Duration {
	if t.spawn.ShutdownTimeout < 0 {
		return wire.MaxNotifyTimeout
	}
	return min(time.Duration(t.spawn.ShutdownTimeout), wire.MaxNotifyTimeout)
}

// containerMain returns the PID of a container's program, or 0.
func (t *task) containerMain() int {
	init := containerInit(t.process.pid)
	if init == 0 || t.program.Init != nil && !*t.program.Init {
		return init // with init: false, the first process is the program itself
	}
	if children := proc.Children(init); len(children) > 0 {
		return children[0] // adopted orphans come later
	}
	return 0
}

// stopTimers stops the timers of a task that has ended. stopProbes stops that of its probes.
func (t *task) stopTimers() {
	for _, timer := range []*time.Timer{
		t.start.timer, t.start.reportTimer, t.start.listenTimer, t.stop.timer, t.notify.timer, t.webSockets.timer,
	} {
		stopTimer(timer)
	}
}
