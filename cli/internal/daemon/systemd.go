package daemon

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	"golang.org/x/sys/unix"
)

const (
	// startTimeout allows for waiting for both listen addresses and for restoring a large state.
	startTimeout = 2*rpc.AddressWait + 10*time.Minute
	// stopMargin allows for closing the node after its children have left.
	stopMargin = 30 * time.Second
	// joinWait bounds the wait for a lease before READY=1. The rest of the cluster may be down.
	joinWait = 5 * time.Second
	joinPoll = 10 * time.Millisecond
)

// service reports to systemd through sd_notify(3), and does nothing outside it.
type service struct {
	log hclog.Logger

	mu               sync.Mutex // guards the rest
	started, stopped bool
	alive            func() // blocks if the node hangs; nil until it has started
}

// notify sends one state. Failures are harmless.
func (s *service) notify(state string) {
	if k := inplace.OwnKeeper(); k != nil {
		_ = k.Notify(state, nil) // it fails only if this process is about to be killed
	} else if _, err := daemon.SdNotify(false, state); err != nil {
		s.log.Debug("failed to notify the service manager", "state", state, "error", err)
	}
}

// status is shown by systemctl status; a state is one line.
func (s *service) status(text string) { s.notify("STATUS=" + strings.ReplaceAll(text, "\n", " ")) }

func (s *service) extendTimeout(d time.Duration) {
	s.notify(fmt.Sprint("EXTEND_TIMEOUT_USEC=", d.Microseconds()))
}

func (s *service) ready() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	if !s.stopped {
		s.notify(daemon.SdNotifyReady)
	}
}

// readyWhenJoined calls joined and reports readiness once the node can run children, so that a node
// that the cluster rejects fails its unit. end stops waiting.
func (s *service) readyWhenJoined(ctx context.Context, n *node.Node, joined func()) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var task sync.WaitGroup
	task.Go(func() {
		for began := time.Now(); !n.Ready().Ready && time.Since(began) < joinWait; {
			select {
			case <-ctx.Done():
				return
			case <-n.Done():
				return
			case <-time.After(joinPoll):
			}
		}
		joined()
		s.status("running")
		s.ready()
	})
	return func() { cancel(); task.Wait() }
}

// reloading reports the start of a reload, and done its end. A reload must not complete a start.
func (s *service) reloading() (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started || s.stopped {
		return func() {}
	}
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now)
	s.notify(fmt.Sprint(daemon.SdNotifyReloading, "\nMONOTONIC_USEC=", now.Nano()/1000))
	return s.ready
}

func (s *service) stopping(timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.notify(daemon.SdNotifyStopping + "\nSTATUS=stopping")
	s.extendTimeout(timeout)
}

// watch sets the liveness check that precedes each watchdog notification.
func (s *service) watch(alive func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alive = alive
}

// startWatchdog notifies systemd's watchdog, if enabled, while the node is responsive. end stops
// it.
func (s *service) startWatchdog(ctx context.Context) (end func()) {
	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("cannot use the service manager's watchdog", "error", err)
	}
	if every <= 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var task sync.WaitGroup
	task.Go(func() {
		t := time.NewTicker(every / 3)
		defer t.Stop()
		for {
			s.mu.Lock()
			alive := s.alive
			s.mu.Unlock()
			if alive != nil {
				alive()
			}
			s.notify(daemon.SdNotifyWatchdog)
			select {
			case <-ctx.Done():
				return
			case <-t.C:
			}
		}
	})
	return func() { cancel(); task.Wait() }
}
