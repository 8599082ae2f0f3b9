//go:build linux

package guardian

import (
	"context"
	"encoding/json"

	"github.com/supnode/supnode/node/agent"
)

// maxPreflights limits concurrent Startable calls, each of which may block on a file system.
const maxPreflights = 8

// Startable checks commands without starting them. It returns one message per command, empty if no
// problem was found. known is false if the check could not finish before ctx ended.
func (r *Runner) Startable(ctx context.Context, commands [][]json.RawMessage) (wrong []string, known bool) {
	answer := make(chan []string, 1)
	r.mu.Lock()
	if r.closing || r.preflights >= maxPreflights {
		r.mu.Unlock()
		return nil, false
	}
	r.preflights++
	r.work.Go(func() {
		defer func() {
			r.mu.Lock()
			r.preflights--
			r.mu.Unlock()
		}()
		wrong := make([]string, 0, len(commands))
		for _, args := range commands {
			if ctx.Err() != nil { // the caller has given up
				return
			}
			why := ""
			if err := r.startable(args); err != nil {
				why = err.Error()
			}
			wrong = append(wrong, why)
		}
		answer <- wrong
	})
	r.mu.Unlock()
	select {
	case wrong = <-answer:
		return wrong, true
	case <-ctx.Done():
		return nil, false
	}
}

func (r *Runner) startable(args []json.RawMessage) error {
	p, err := ParseProgram(args)
	if err != nil {
		return err
	}
	if p.Image != "" {
		return p.checkContainer(r.config)
	}
	bundles, known := p.unpackedBundles(r.config)
	if !known {
		return nil
	}
	p, config, err := bundles.locate(p, r.config)
	if err != nil {
		return err
	}
	runs, _, err := p.prepare(config, agent.Spawn{})
	if err == nil && p.Ready != nil {
		_, err = probeSpawnOf(runs, "ready", p.Ready.Command, config.Allow)
	}
	return err
}
