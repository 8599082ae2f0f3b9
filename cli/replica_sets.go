package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/supervisor"
)

// maxConcurrent bounds the requests that one command sends at the same time.
const maxConcurrent = 16

// fetchChildren reads all pages of a list of children.
func (c *command) fetchChildren(ctx context.Context, query url.Values, path ...string) ([]supervisor.ChildInfo, error) {
	all, err := c.pages(ctx, "children", query, path...)
	children := make([]supervisor.ChildInfo, len(all))
	for i, raw := range all {
		if err := json.Unmarshal(raw, &children[i]); err != nil {
			return nil, fmt.Errorf("decode response: %w", err)
		}
	}
	return children, err
}

// replicas returns the members of a replica set, or none if there is no such set.
func (c *command) replicas(ctx context.Context, sup, set string) ([]supervisor.ChildInfo, error) {
	children, err := c.fetchChildren(ctx, url.Values{}, "v1", "supervisors", sup, "children")
	return slices.DeleteFunc(children, func(ch supervisor.ChildInfo) bool { return string(ch.ReplicaOf) != set }), err
}

// acceptsSet makes "children stop" or "children restart" act on a replica set if no child has
// the given ID.
func (c *command) acceptsSet(cmd *cobra.Command, now *bool) {
	run, verb := cmd.RunE, cmd.Name()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if !isChildNotFound(err) {
			return err
		}
		ctx, sup, set := cmd.Context(), args[0], args[1]
		replicas, _ := c.replicas(ctx, sup, set)
		if len(replicas) == 0 {
			return err
		}
		active := slices.ContainsFunc(replicas, func(ch supervisor.ChildInfo) bool { return !isDown(ch) })
		if verb == "restart" && active && !*now {
			return c.rollingRestart(ctx, sup, supervisor.RestartOptions{Set: replicas[0].ReplicaOf, MinHealthyTime: supervisor.Of(watchTime)})
		}
		ans, err := c.postToEach(ctx, replicas, verb, atOnce(*now))
		if err != nil {
			return err
		}
		done := map[string]string{"stop": "stopped", "restart": "restarted"}[verb]
		return c.printAnswer(ans, c.printsLine("%s/%s: %d %s", sup, set, len(replicas), done))
	}
}

// forEachReplica makes commands that take SUP CHILD run once per replica if CHILD names a set.
func (c *command) forEachReplica(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			err := run(cmd, args)
			if !isChildNotFound(err) {
				return err
			}
			replicas, _ := c.replicas(cmd.Context(), args[0], args[1])
			if len(replicas) == 0 {
				return err
			}
			var errs []error
			for _, ch := range replicas {
				errs = append(errs, run(cmd, append([]string{args[0], string(ch.ID)}, args[2:]...)))
			}
			return errors.Join(errs...)
		}
	}
}

func isDown(ch supervisor.ChildInfo) bool {
	return ch.Status == supervisor.StatusStopped || ch.Status == supervisor.StatusExited
}

// postToEach performs an operation on several children and returns the responses as one list.
func (c *command) postToEach(ctx context.Context, children []supervisor.ChildInfo, verb string, query url.Values) (client.Answer, error) {
	cl, err := c.cluster()
	if err != nil {
		return client.Answer{}, err
	}
	defer cl.Close()
	bodies, errs := make([]json.RawMessage, len(children)), make([]error, len(children))
	slots := make(chan struct{}, maxConcurrent)
	var wg sync.WaitGroup
	for i, ch := range children {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			path := append(childPath(string(ch.Supervisor), string(ch.ID)), verb)
			ans, err := cl.Do(ctx, client.Request{Method: http.MethodPost, Path: path, Query: query})
			bodies[i], errs[i] = ans.Body, err
		})
	}
	wg.Wait()
	body, err := json.Marshal(map[string]any{"children": bodies})
	return client.Answer{Body: body}, errors.Join(append(errs, err)...)
}
