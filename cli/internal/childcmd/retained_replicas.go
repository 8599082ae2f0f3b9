package childcmd

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// retainedReplicas returns former replicas of a set that have left state behind. The server names only the first
// children of each group, so there may be more.
func (c *command) retainedReplicas(ctx context.Context, set supervisor.Key) (replicas []supervisor.Key, err error) {
	var info supervisor.Info
	err = c.Get(ctx, &info, url.Values{"state_of": {string(set.Child)}}, "v1", "supervisors", string(set.Supervisor))
	if err != nil || info.Strategy == supervisor.SimpleOneForOne { // a key may have the ID of a replica
		return nil, err
	}
	var paths []supervisor.Name
	for _, group := range info.RetainedKeys {
		paths = append(paths, group.Supervisor)
	}
	for _, group := range info.RetainedCheckpoints {
		for _, id := range group.Children {
			paths = append(paths, group.Supervisor.Sub(id))
		}
	}
	inReplica := regexp.MustCompile(`^` + regexp.QuoteMeta(set.String()) + `(\.[1-9]\d*)(/|$)`)
	for _, path := range paths {
		m := inReplica.FindStringSubmatch(string(path))
		if m == nil {
			continue
		}
		k := supervisor.Key{Supervisor: set.Supervisor, Child: set.Child + supervisor.ChildID(m[1])}
		if slices.Contains(replicas, k) {
			continue
		}
		// A child may have taken the path, and deleting the state would terminate it.
		switch _, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Child, k)); {
		case session.IsChildNotFound(err):
			replicas = append(replicas, k)
		case err != nil:
			return nil, err
		}
	}
	return replicas, nil
}

// deleteRetainedReplicas deletes the state of the given replicas of a set, and of those that the server names next.
func (c *command) deleteRetainedReplicas(ctx context.Context, set supervisor.Key, replicas []supervisor.Key) (err error) {
	deleted := map[supervisor.Key]bool{}
	for len(replicas) > 0 {
		for _, k := range replicas {
			if deleted[k] {
				return fmt.Errorf("%s has saved state again after it was deleted", k)
			}
			deleted[k] = true
			op := session.Action((*api.Client).TerminateChild, k)
			err = session.Display(ctx, c.Session, op, c.LinePrinter("the saved state of %s is deleted", k))
			if err != nil {
				return err
			}
		}
		replicas, err = c.retainedReplicas(ctx, set)
	}
	return err
}
