package childcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// maxWalked bounds the supervisors that ps reads one by one. For a larger tree, the lists of the cluster take fewer requests.
const maxWalked = 16

// supervisorsAround returns the tree of a path in the order of creation, or the parent if the path is no supervisor.
// A small tree thus costs the same in any cluster. whole reports that the result has all supervisors instead.
func (c *command) supervisorsAround(ctx context.Context, path supervisor.Name) (sups []supervisor.Info, whole bool, err error) {
	var unread []supervisor.Name
	if path != "" {
		unread = append(unread, path)
	}
	for len(unread) > 0 && len(sups)+len(unread) <= maxWalked {
		s, nested, err := c.readSupervisor(ctx, unread[0])
		if err == nil {
			sups = append(sups, s)
		} else if !isGone(err) {
			return nil, false, err
		}
		unread = append(unread[1:], nested...)
	}
	if path == "" || len(unread) > 0 {
		sups, err = session.Fetch(ctx, c.Session, (*api.Client).Supervisors)
		return sups, true, err
	}
	if k, nested := path.Parent(); nested && len(sups) == 0 {
		parent, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, k.Supervisor))
		if isGone(err) { // a failed start leaves ended children
			return nil, false, nil
		}
		return []supervisor.Info{parent}, false, err
	}
	slices.SortStableFunc(sups, func(a, b supervisor.Info) int { return cmp.Compare(a.CreatedIndex, b.CreatedIndex) })
	return sups, false, nil
}

// readSupervisor returns a supervisor and the paths of those among its children.
func (c *command) readSupervisor(ctx context.Context, n supervisor.Name) (s supervisor.Info, nested []supervisor.Name, err error) {
	s, err = session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, n))
	if err != nil {
		return s, nil, err
	}
	counts, err := session.Fetch(ctx, c.Session, session.With((*api.Client).CountChildren, n))
	if err != nil || counts.Supervisors == 0 {
		return s, nil, err
	}
	children, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Children, n))
	for _, ch := range children {
		if ch.Type == supervisor.TypeSupervisor {
			nested = append(nested, n.Sub(ch.ID))
		}
	}
	return s, nested, err
}

// childrenOfEach is lookup.Children for several supervisors.
func (c *command) childrenOfEach(
	ctx context.Context, sups []supervisor.Info, filter api.ChildFilter, keep func(supervisor.ChildInfo) bool,
) (children []supervisor.ChildInfo, raw []json.RawMessage, err error) {
	for _, s := range sups {
		filter.Supervisor = s.Name
		more, moreRaw, err := lookup.Children(ctx, c.Session, filter, keep)
		if err != nil && !isGone(err) {
			return nil, nil, err
		}
		children, raw = append(children, more...), append(raw, moreRaw...)
	}
	return children, raw, nil
}

func isGone(err error) bool { return session.FailedWith(err, supervisor.CodeSupervisorNotFound) }
