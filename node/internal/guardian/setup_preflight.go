//go:build linux

package guardian

import (
	"context"
	"encoding/json"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/childfiles"
	sup "github.com/supnode/supnode/supervisor"
)

// maxPreflights limits concurrent Startable calls, each of which may block on a file system.
const maxPreflights = 8

// Startable checks commands without starting them. It returns one message per command, empty if no
// problem was found. known is false if the check could not finish before ctx ended.
func (r *Runner) Startable(ctx context.Context, commands [][]json.RawMessage) (wrong []string, known bool) {
	return r.StartableWith(ctx, commands, nil, nil)
}

// StartableWith is like Startable, but also checks the commands' files. Both maps are keyed by the
// position in commands. variables has the names of the variables that each command gets from secrets. If
// that map is nil, the files are not checked. supervisors has the top-level supervisors of the commands
// whose named volumes are to be checked.
func (r *Runner) StartableWith(
	ctx context.Context, commands [][]json.RawMessage, variables map[int][]string, supervisors map[int]sup.Name,
) (wrong []string, known bool) {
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
		for i, args := range commands {
			if ctx.Err() != nil { // the caller has given up
				return
			}
			why := ""
			err := r.startable(args)
			if err == nil && variables != nil {
				err = checkFiles(args, r.config, variables[i])
			}
			if err == nil && supervisors[i] != "" {
				err = checkOwners(args, r.config, supervisors[i])
			}
			if err != nil {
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

// startable is the preflight check of one command. It also returns nil if too little is known before a
// start.
func (r *Runner) startable(args []json.RawMessage) error {
	p, err := ParseProgram(args)
	if err != nil {
		return err
	}
	if err := r.cgroups.Check(p.Limits); err != nil {
		return err
	}
	if p.Image == "" && p.needsFilesToResolve() && r.config.Bundles != nil && r.record != nil {
		if _, err := r.makeFilesParent(p); err != nil {
			return err
		}
	}
	p, known, err := p.withoutVolumes(r.config)
	if err != nil || !known {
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
	request, _, err := p.prepare(config, agent.Spawn{})
	if err == nil && p.Ready != nil {
		_, err = probeSpawnOf(request, "ready", p.Ready.Command, config.Allow)
	}
	return err
}

// checkFiles is the counterpart of writeFiles for a preflight check. The values of secrets are not
// known, so their variables count as empty, and files made from them are skipped.
func checkFiles(args []json.RawMessage, c Config, secretVariables []string) error {
	p, err := ParseProgram(args)
	if err != nil || len(p.Files) == 0 || c.Bundles == nil {
		return err
	}
	// Whether the child is scheduled is not known, so the variables of a run count as defined.
	env, _, err := p.environ(c, agent.Spawn{Spawn: lease.Spawn{Attempt: &lease.Attempt{}}})
	if err != nil {
		return nil // startable reports the error, unless a path depends on a bundle that is not unpacked
	}
	env = append(env, "FILES_DIR")
	if p.Bundle != "" {
		env = append(env, "BUNDLE_DIR")
	}
	files := map[string]sup.File{}
	for name, f := range p.Files {
		known := f.Content != nil
		if f.From != "" {
			_, known = c.Bundles.Dir(f.From)
		}
		if known {
			files[name] = f
		}
	}
	return childfiles.Check(files, fileSources(c.Bundles, append(env, secretVariables...)))
}
