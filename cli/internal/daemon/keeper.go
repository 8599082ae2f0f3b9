package daemon

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
)

const (
	// envRestart makes the node run under a keeper. The packaged unit and the image set it.
	envRestart = "SUPNODE_RESTART_ON_CRASH"
	// fixedPart holds fixedSettings for the process that follows a crash, which no CheckTakeover precedes.
	fixedPart = "daemon.fixed"
	// relayWithin is how long a keeper may take to pass on a signal.
	relayWithin = 200 * time.Millisecond
)

// becomeKeeper replaces a process that has just been started with a keeper, if the environment asks for
// that. Where that is impossible, the node runs without one.
func (p *process) becomeKeeper(ctx context.Context) error {
	if os.Getenv(envRestart) != "1" || p.inherited != nil || inplace.OwnKeeper() != nil {
		return nil
	}
	log := newLogger(p.Config.Log, p.LogOutput)
	if err := (&service{log: log}).reclaimPort(ctx); err != nil { // systemd has passed the port to this PID
		return err
	}
	var err error
	if info, _ := os.Stat(p.ConfigFile); info == nil || !info.Mode().IsRegular() {
		err = fmt.Errorf("the config %s is not a regular file, so it cannot be read again", p.ConfigFile)
	} else {
		err = inplace.BecomeKeeper()
	}
	log.Warn("cannot start the keeper; commands will not survive a crash of supnode", "error", err)
	return nil
}

// record gives the keeper the admin listeners and the settings.
func (p *process) record() {
	inplace.OwnKeeper().Record(processPart, func(h *inplace.Handover) {
		p.save(h)
		h.Put(fixedPart, fixedSettings(p.Config))
	})
}

// checkRecovery returns an error if the commands of a crashed process do not fit the current config.
func (p *process) checkRecovery() error {
	if p.inherited.Crash() == nil {
		return nil
	}
	var running map[string]string
	err := p.inherited.Get(fixedPart, &running)
	if err == nil {
		err = checkFixedSettings(running, p.Config)
	}
	if err != nil {
		return fmt.Errorf("cannot take over the commands of the crashed process: %w", err)
	}
	return nil
}

// dropRelayedSignal keeps one signal from counting as two. `systemctl kill` and `pkill -f` send it to the
// node, and also to the keeper, which passes it on.
func (p *process) dropRelayedSignal() {
	if inplace.OwnKeeper() == nil {
		return
	}
	select {
	case <-p.signals:
	case <-time.After(relayWithin):
	}
}
