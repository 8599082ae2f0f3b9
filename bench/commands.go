package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

const commands = 100

// manifests alternates between starting commands directly and from a manifest.
func (s *commandCluster) manifests(ctx context.Context) error {
	for range 3 {
		took, err := s.bench.launch(commands)
		if err != nil {
			return err
		}
		s.bench.current.time(fork100, took)
		began := history.Now()
		p, lives, err := s.startPool(ctx, commands, "round_robin")
		if err != nil {
			return err
		}
		last := began
		for _, l := range lives {
			last = max(last, l.Start)
		}
		s.time(commandManifest, last.Sub(began))
		if err := p.stop(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *commandCluster) crashes(ctx context.Context) error { return s.timeCrashes(ctx, commandCrash) }

// timeCrashes measures the time from SIGKILL of a command on a follower to its next start record.
func (s *commandCluster) timeCrashes(ctx context.Context, m *metric) error {
	_, node, err := s.roles(ctx)
	if err != nil {
		return err
	}
	p, lives, err := s.startPool(ctx, crashers, map[string]any{"node": node})
	if err != nil {
		return err
	}
	for i := range 50 {
		took, err := s.bench.launch(1)
		if err := errors.Join(err, sleepRandom(ctx, isolation), p.drain()); err != nil {
			return err
		}
		s.bench.current.time(fork, took)
		key := history.Key{Supervisor: p.name, Child: fmt.Sprintf("w%d", i%crashers+1)}
		victim := newest(lives)[key]
		if running, ok := proc.Get(victim.PID); !ok || running.Exe != s.bench.child {
			return fmt.Errorf("%s is not running", victim)
		}
		killed := history.Now()
		if err := syscall.Kill(victim.PID, syscall.SIGKILL); err != nil {
			return fmt.Errorf("kill %s: %w", victim, err)
		}
		lives, err = p.until(1, s.bench.lease.Takeover(), func(lives []history.Life) error {
			return allStarted(crashers, newest(lives), map[history.Key]history.Life{key: victim})
		})
		if err != nil {
			return err
		}
		s.time(m, newest(lives)[key].Start.Sub(killed))
	}
	return p.stop(ctx)
}

// startChildren measures the rate at which HTTP clients of the leader start commands.
func (s *commandCluster) startChildren(ctx context.Context) error {
	return errors.Join(s.startLoad(ctx, commandRate, 1, 150), s.startLoad(ctx, commandRate32, 32, 15))
}

func (s *commandCluster) startLoad(ctx context.Context, m *metric, callers, each int) error {
	node, err := s.Leader(ctx)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("callers%d", callers)
	manifest := map[string]any{"name": name, "selector": "round_robin", "stop_order": "together", "children": []any{}}
	if err := s.client.StartSupervisor(ctx, manifest, name); err != nil {
		return err
	}
	errs, began := make([]error, callers), time.Now()
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			client := s.Client(node)
			defer client.Close()
			for j := 0; j < each && errs[i] == nil; j++ {
				id := fmt.Sprintf("c%d-%d", i, j)
				spec := map[string]any{"id": id, "behavior": "exec", "restart": "temporary",
					"args": []any{map[string]any{"command": sleepProgram, "args": []string{"3600"}}}}
				_, errs[i] = client.Do(ctx, "POST", "/v1/supervisors/"+name+"/children", nil, spec, nil, name+id)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	s.add(m, float64(callers*each)/time.Since(began).Seconds())
	return s.client.StopSupervisor(ctx, name, "stop-"+name)
}
