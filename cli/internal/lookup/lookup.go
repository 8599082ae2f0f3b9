// Package lookup finds the children, replica sets and routes that a command's arguments refer to.
package lookup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// Children lists the children that match filter and keep, both decoded and as received.
func Children(
	ctx context.Context, sess *session.Session, filter api.ChildFilter, keep func(supervisor.ChildInfo) bool,
) (children []supervisor.ChildInfo, raw []json.RawMessage, err error) {
	r, err := session.Send(ctx, sess, session.With((*api.Client).FindChildren, filter))
	if err = cmp.Or(err, r.DecodeErr); err != nil {
		return nil, nil, err
	}
	items, err := r.Items("children")
	raw = items[:0]
	for i, item := range items {
		if keep(r.Value[i]) {
			children, raw = append(children, r.Value[i]), append(raw, item)
		}
	}
	return children, raw, err
}

// InferOnlyChild lets read-only commands omit CHILD when the supervisor has only one.
func InferOnlyChild(sess *session.Session, cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		check, run := cmd.Args, cmd.RunE
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != "" {
				return nil
			}
			return check(cmd, args)
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && !strings.Contains(args[0], "/") {
				child, err := OnlyChild(cmd.Context(), sess, args[0], cmd.Name() == "logs" || cmd.Name() == "show")
				undecided := errors.Is(err, errSeveralChildren) || session.FailedWith(err, supervisor.CodeNoLeader)
				if undecided && cmd.Name() == "logs" {
					err = nil // the empty ID selects all of them
				}
				if err != nil {
					return err
				}
				args = append(args, child)
			}
			return run(cmd, args)
		}
	}
}

var errSeveralChildren = errors.New("several children")

// OnlyChild returns the supervisor's single current or ended child. If sets is true, a replica
// set counts as one child.
func OnlyChild(ctx context.Context, sess *session.Session, sup string, sets bool) (string, error) {
	var page struct{ Children []supervisor.ChildInfo } // the first page is enough
	err := sess.Get(ctx, &page, nil, "v1", "supervisors", sup, "children")
	if len(page.Children) == 0 && (err == nil || session.FailedWith(err, supervisor.CodeSupervisorNotFound)) {
		page.Children = FormerChildren(ctx, sess, sup)
	}
	if err != nil && len(page.Children) == 0 {
		return "", err
	}
	var ids []string
	for _, ch := range page.Children {
		if sets && ch.ReplicaOf != "" {
			ch.ID = ch.ReplicaOf
		}
		if !slices.Contains(ids, string(ch.ID)) {
			ids = append(ids, string(ch.ID))
		}
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("%s has no children", sup)
	case 1:
		return ids[0], nil
	}
	return "", session.Usagef("%s has %w; specify one, such as %s/%s", sup, errSeveralChildren, sup, ids[0])
}

// FormerChildren lists the ended workers and the sub-supervisors of a stopped supervisor.
func FormerChildren(ctx context.Context, sess *session.Session, sup string) []supervisor.ChildInfo {
	children := EndedChildren(ctx, sess, sup)
	all, _ := session.Fetch(ctx, sess, (*api.Client).Supervisors)
	for _, s := range all {
		if k, nested := s.Name.Parent(); nested && string(k.Supervisor) == sup {
			children = append(children, supervisor.ChildInfo{ID: k.Child, Type: supervisor.TypeSupervisor})
		}
	}
	return children
}

// EndedChildren returns the supervisor's recently removed children, or nil on any error.
func EndedChildren(ctx context.Context, sess *session.Session, sup string) []supervisor.ChildInfo {
	cl, err := sess.Client()
	if err != nil {
		return nil
	}
	children, _ := cl.ChildrenWithStatus(ctx, supervisor.Name(sup), supervisor.StatusEnded)
	return children
}

// EndedChild returns the record of a removed child, or of the last replica of a removed set.
func EndedChild(ctx context.Context, sess *session.Session, sup, child string) (ans httpclient.Answer, known bool) {
	for _, ch := range EndedChildren(ctx, sess, sup) {
		if string(ch.ID) == child || string(ch.ReplicaOf) == child {
			body, err := json.Marshal(ch)
			return httpclient.Answer{Body: body}, err == nil
		}
	}
	return ans, false
}

// Ports decodes the published ports and routes into list. If supervisor n is given, the node may leave out those
// of other apps.
func Ports(ctx context.Context, sess *session.Session, n supervisor.Name, list any) error {
	if app, _, _ := strings.Cut(string(n), "/"); app != "" {
		if err := sess.Get(ctx, list, url.Values{"supervisor": {app}}, "v1", "ports"); !session.NeedsUpgrade(err) {
			return err
		}
	}
	return sess.Get(ctx, list, nil, "v1", "ports")
}

// Routes is like Ports for the routes alone. It only adds to other output, so it prints a failure as a warning, and
// then returns false.
func Routes(ctx context.Context, sess *session.Session, n supervisor.Name) (routes []supervisor.RouteInfo, ok bool) {
	var list struct{ Routes []supervisor.RouteInfo }
	err := Ports(ctx, sess, n, &list)
	if session.UnlessOlder(err) != nil && ctx.Err() == nil {
		fmt.Fprintf(sess.Err, "warning: cannot list the routes: %s\n", err)
	}
	return list.Routes, err == nil
}

// Members returns the child with the given key, or the replicas of the set with that key.
func Members(ctx context.Context, sess *session.Session, k supervisor.Key) ([]supervisor.ChildInfo, []json.RawMessage, error) {
	return Children(ctx, sess, api.ChildFilter{Supervisor: k.Supervisor}, func(ch supervisor.ChildInfo) bool {
		return ch.ID == k.Child || ch.ReplicaOf == k.Child
	})
}

// Replicas returns the members of a replica set, or none if there is no such set.
func Replicas(ctx context.Context, sess *session.Session, sup, set string) ([]supervisor.ChildInfo, error) {
	children, err := session.Fetch(ctx, sess, session.With((*api.Client).Children, supervisor.Name(sup)))
	return slices.DeleteFunc(children, func(ch supervisor.ChildInfo) bool { return string(ch.ReplicaOf) != set }), err
}

// IsEmptySet reports whether k is a replica set that is scaled to zero, which no child list shows.
func IsEmptySet(ctx context.Context, sess *session.Session, k supervisor.Key) bool {
	s, err := session.Fetch(ctx, sess, session.With((*api.Client).Supervisor, k.Supervisor))
	return err == nil && HasEmptySet(s, k.Child)
}

// HasEmptySet reports whether a supervisor that has not stopped has scaled the set id to zero.
func HasEmptySet(s supervisor.Info, id supervisor.ChildID) bool {
	return s.Status != supervisor.StatusStopped && slices.Contains(s.EmptySets, id)
}

// ForEachReplica makes commands that take SUP CHILD run once per replica if CHILD names a set.
func ForEachReplica(sess *session.Session, cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			err := run(cmd, args)
			if !session.IsChildNotFound(err) {
				return err
			}
			replicas, _ := Replicas(cmd.Context(), sess, args[0], args[1])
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
