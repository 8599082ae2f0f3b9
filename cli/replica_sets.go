package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// maxConcurrent bounds the requests that one command sends at the same time.
const maxConcurrent = 16

// members returns the child with the given key, or the replicas of the set with that key.
func (c *command) members(ctx context.Context, k supervisor.Key) ([]supervisor.ChildInfo, []json.RawMessage, error) {
	return c.selectChildren(ctx, api.ChildFilter{Supervisor: k.Supervisor}, func(ch supervisor.ChildInfo) bool {
		return ch.ID == k.Child || ch.ReplicaOf == k.Child
	})
}

// replicas returns the members of a replica set, or none if there is no such set.
func (c *command) replicas(ctx context.Context, sup, set string) ([]supervisor.ChildInfo, error) {
	children, err := fetch(ctx, c, with((*api.Client).Children, supervisor.Name(sup)))
	return slices.DeleteFunc(children, func(ch supervisor.ChildInfo) bool { return string(ch.ReplicaOf) != set }), err
}

// isEmptySet reports whether k is a replica set that is scaled to zero, which no child list shows.
func (c *command) isEmptySet(ctx context.Context, k supervisor.Key) bool {
	s, err := fetch(ctx, c, with((*api.Client).Supervisor, k.Supervisor))
	return err == nil && hasEmptySet(s, k.Child)
}

func hasEmptySet(s supervisor.Info, id supervisor.ChildID) bool {
	return s.Status != supervisor.StatusStopped && slices.Contains(s.EmptySets, id)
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
		switch {
		case len(replicas) > 0:
		case !c.isEmptySet(ctx, childKey(sup, set)):
			return err
		case verb == "restart":
			return fmt.Errorf("cannot restart %s/%s: it is scaled to 0; see supnode scale --help", sup, set)
		}
		active := slices.ContainsFunc(replicas, func(ch supervisor.ChildInfo) bool { return !isDown(ch) })
		if verb == "restart" && active && !*now {
			return c.rollingRestart(ctx, sup, supervisor.RestartOptions{Set: replicas[0].ReplicaOf, MinHealthyTime: supervisor.Of(watchTime)})
		}
		method, done := (*api.Client).StopChild, "stopped"
		if verb == "restart" {
			method, done = (*api.Client).RestartChild, "restarted"
		}
		ans, err := c.forEachChild(atOnce(ctx, *now), replicas, method)
		if err != nil {
			return err
		}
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

// forEachChild calls a method for several children and returns the responses as one list.
func (c *command) forEachChild(
	ctx context.Context, children []supervisor.ChildInfo, method func(*api.Client, context.Context, supervisor.Key) error,
) (httpclient.Answer, error) {
	bodies, errs := make([]json.RawMessage, len(children)), make([]error, len(children))
	slots := make(chan struct{}, maxConcurrent)
	var wg sync.WaitGroup
	for i, ch := range children {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			r, err := send(ctx, c, action(method, supervisor.Key{Supervisor: ch.Supervisor, Child: ch.ID}))
			if errs[i] = err; err == nil {
				bodies[i] = r.pages[0].Body
			}
		})
	}
	wg.Wait()
	body, err := json.Marshal(map[string]any{"children": bodies})
	return httpclient.Answer{Body: body}, errors.Join(append(errs, err)...)
}
