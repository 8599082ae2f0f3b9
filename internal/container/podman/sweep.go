package podman

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
)

const (
	// sweepAttempts is how often a sweep is tried at once. Podman 4 may fail to remove a killed
	// container the first time.
	sweepAttempts = 3
	// sweepRetry is the pause before a failed sweep is repeated.
	sweepRetry = 30 * time.Second
	// lastSweepTimeout bounds the sweep at shutdown. The next start does the rest.
	lastSweepTimeout = 10 * time.Second
)

// RequestSweep asks for the removal of the containers that are no longer live.
func (e *Engine) RequestSweep() { poll.Notify(e.dirty) }

// RunSweeper serves the requests for sweeps until ctx is done. live returns the containers that run
// or are about to. A sweep removes the node's other containers, whose processes are already dead,
// with their mounts, network rules and secrets.
func (e *Engine) RunSweeper(ctx context.Context, live func() map[ID]bool) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry:
		case <-e.dirty:
		}
		retry = nil
		err := e.sweep(ctx, live)
		health.Report(ctx, "remove dead containers", err)
		if err != nil && ctx.Err() == nil {
			e.config.Log.Warn("cannot remove dead containers; retrying", "error", err)
			retry = time.After(sweepRetry)
		}
	}
}

// SweepAll removes all of the node's containers, after its commands have been stopped.
func (e *Engine) SweepAll() {
	ctx, cancel := context.WithTimeout(context.Background(), lastSweepTimeout)
	defer cancel()
	if err := e.sweep(ctx, func() map[ID]bool { return nil }); err != nil {
		e.config.Log.Warn("cannot remove dead containers", "error", err)
	}
}

func (e *Engine) sweep(ctx context.Context, live func() map[ID]bool) (err error) {
	if _, err := e.Path(); err != nil {
		return nil // nothing can have run
	}
	removeDead := func(list, remove string) error {
		out, err := run(ctx, strings.Fields(list)...)
		var dead []string
		alive := live() // after the listing, which may include a container that has just been created
		for name := range strings.FieldsSeq(out) {
			if strings.HasPrefix(name, e.prefix) && !alive[ID(name[strings.LastIndexByte(name, '-')+1:])] {
				dead = append(dead, name)
			}
		}
		if len(dead) > 0 {
			_, err = run(ctx, append(strings.Fields(remove), dead...)...)
		}
		return err
	}
	for range sweepAttempts {
		// --external includes the storage of a container whose creation was interrupted.
		// Without the filter, ps would wait for the lock of every container on the host.
		err = errors.Join(removeDead("ps --all --external --format={{.Names}} --filter=name=^"+e.prefix,
			"rm --force --time=0 --volumes --ignore"),
			removeDead("secret ls --format={{.Name}}", "secret rm"))
		if err == nil {
			break
		}
	}
	return err
}
