package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// restartsInPlace restarts a follower that runs 100 and then 2,000 commands.
func (s *commandCluster) restartsInPlace(ctx context.Context) error {
	_, follower, err := s.roles(ctx)
	if err != nil {
		return err
	}
	supnode := func(args ...string) error {
		_, _, err := timeCommand(ctx, s.Dir, append([]string{s.supnode, "--addr", s.Node(follower).Admin}, args...)...)
		return err
	}
	running := 0
	for _, step := range []struct {
		commands int
		pause    *metric
	}{{100, inPlace100}, {2000, inPlace2k}} {
		for ; running < step.commands; running += 100 {
			name := "idle" + strconv.Itoa(running)
			manifest := map[string]any{"name": name, "children": []any{map[string]any{
				"id": "idle", "count": 100, "selector": map[string]any{"node": follower}, "command": sleepProgram, "args": []string{"3600"}}}}
			if err := errors.Join(s.client.StartSupervisor(ctx, manifest, name), supnode("wait", name)); err != nil {
				return err
			}
		}
		for range 5 {
			pause, err := longestPause(ctx, s.Node(follower).Admin, func() error { return supnode("nodes", "restart", follower) })
			if err != nil {
				return fmt.Errorf("restart with %d commands: %w", running, err)
			}
			s.time(step.pause, pause)
		}
	}
	return nil
}

// longestPause returns the longest time for which a node does not report that it is ready, from the
// start of action until it is ready afterwards.
func longestPause(ctx context.Context, admin string, action func() error) (longest time.Duration, err error) {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	var acting sync.WaitGroup
	defer acting.Wait()
	result := make(chan error, 1)
	acting.Go(func() { result <- action() })
	for last := time.Now(); time.Since(last) < time.Minute; {
		finished := len(result) > 0
		if answer, err := client.Get("http://" + admin + "/readyz"); err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				longest, last = max(longest, time.Since(last)), time.Now()
				if finished {
					return longest, <-result
				}
			}
		}
		if err := sleep(ctx, 2*time.Millisecond); err != nil {
			return 0, err
		}
	}
	return 0, errors.Join(errors.New("the node did not become ready"), <-result)
}
