package cli

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"
)

// service reports to systemd (Type=notify), and does nothing outside it. The process counts as
// ready once its admin address answers, because a new cluster may wait indefinitely for its other
// hosts; the status line shows what it is waiting for.
type service struct {
	log hclog.Logger

	mu    sync.Mutex // guards alive
	alive func()     // blocks if the node hangs; nil until it has started
}

// notify sends one state. Failures are harmless.
func (s *service) notify(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		s.log.Debug("failed to notify the service manager", "state", state, "error", err)
	}
}

// status is shown by systemctl status; a state is one line.
func (s *service) status(text string) { s.notify("STATUS=" + strings.ReplaceAll(text, "\n", " ")) }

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
