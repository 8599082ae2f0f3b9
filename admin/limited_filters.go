package admin

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/redact"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// conceal removes the other apps from the response to an operation, if the client is limited to apps.
func (a *api) conceal(ctx context.Context, operation string, response any) {
	grant := grantOf(ctx)
	if grant == nil {
		return
	}
	if filter := classes[operation].filter; filter != nil {
		filter(&grant.Scope, reflect.ValueOf(response).Elem().FieldByName("Body").Addr().Interface())
	}
	a.concealMessages(grant, response)
}

// concealProblem is conceal for an error. The refusals of a scope name no other app, and must not depend on which
// apps exist.
func (a *api) concealProblem(ctx context.Context, p *sup.Problem) *sup.Problem {
	if grant := grantOf(ctx); grant != nil && p.Code != sup.CodeForbidden {
		a.concealMessages(grant, &p)
	}
	return p
}

func (a *api) concealMessages(grant *auth.Grant, pointer any) {
	redact.OtherApps(pointer, func(app sup.Name) bool { return !grant.Scope.HasApp(app) && a.node.Authority().HasApp(app) })
}

// own returns the elements of a list that belong to the apps of a scope.
func own[T any](s *auth.Scope, list []T, pathOf func(T) sup.Name) []T {
	return slices.DeleteFunc(slices.Clone(list), func(element T) bool { return !s.HasApp(pathOf(element)) })
}

func textPath(path string) sup.Name { return sup.Name(path) }
func keyPath(k sup.Key) sup.Name    { return k.Supervisor }

func ownPorts(s *auth.Scope, list *portList) {
	list.Ports = own(s, list.Ports, func(p sup.PortInfo) sup.Name { return p.Supervisor })
	routePath := func(r sup.RouteInfo) sup.Name { return r.Supervisor }
	list.Routes, list.Stopped = own(s, list.Routes, routePath), own(s, list.Stopped, routePath)
}

// ownProblems also keeps the kinds of the nodes' problems, but not their details, which can name any app.
func ownProblems(s *auth.Scope, list *nodeProblemList) {
	visible := []node.NodeProblem{}
	for _, p := range list.Problems {
		switch {
		case s.HasApp(p.Supervisor):
			visible = append(visible, p)
		case p.Supervisor == "" && p.Node != "":
			p = node.NodeProblem{Node: p.Node, Kind: p.Kind, Severity: p.Severity}
			p.Title = health.Title(health.Problem(p))
			p.Detail = "it has the problem " + p.Kind + "; the details need a token that is not limited to apps"
			if !slices.Contains(visible, p) {
				visible = append(visible, p)
			}
		}
	}
	list.Problems = visible
}

func ownVolumes(s *auth.Scope, list *volumeList) {
	list.Volumes = own(s, list.Volumes, func(v sup.VolumeInfo) sup.Name { return v.Supervisor })
}

func ownImages(s *auth.Scope, list *imageList) {
	for i := range list.Images {
		list.Images[i].Users = own(s, list.Images[i].Users, textPath)
	}
	list.Images = slices.DeleteFunc(list.Images, func(image sup.ImageInfo) bool { return len(image.Users) == 0 })
}

func ownPartOfNodes(s *auth.Scope, list *nodeList) {
	for i := range list.Nodes {
		ownPartOfNode(s, &list.Nodes[i])
	}
}

func ownPartOfNode(s *auth.Scope, n *sup.NodeInfo) {
	n.Staying = own(s, n.Staying, func(c sup.Staying) sup.Name { return c.Supervisor })
	n.Orphans = own(s, n.Orphans, func(c sup.Orphan) sup.Name { return c.Supervisor })
	n.Volumes, n.Wait = own(s, n.Volumes, textPath), nil
	if n.Restart != nil {
		n.Restart = new(*n.Restart)
		n.Restart.Reason = ""
	}
}

func ownPartOfStatus(_ *auth.Scope, status *node.Status) { status.Apart, status.Bundles = nil, nil }

func ownPartOfCluster(s *auth.Scope, c *sup.ClusterInfo) {
	c.LegacyDefaults = own(s, c.LegacyDefaults, keyPath)
}

// ownEvent returns the part of an event that a limited token may see, and whether there is one. Of the events about
// no app, that is the fact that something has happened to a node.
func (a *api) ownEvent(grant *auth.Grant, e sup.Event) (_ sup.Event, isVisible bool) {
	switch {
	case grant.Scope.HasApp(e.Supervisor):
		a.concealMessages(grant, &e)
		return e, true
	case e.Supervisor != "" || e.Type == sup.EventChangeRequested:
		return sup.Event{}, false
	}
	return sup.Event{
		ID: e.ID, Index: e.Index, Time: e.Time, Type: e.Type, Node: e.Node, Leader: e.Leader, Term: e.Term,
		AffectedChildren: own(&grant.Scope, e.AffectedChildren, keyPath),
	}, true
}

// ownUsage answers a query for all commands with those of a scope's apps. The nodes select and add up the commands,
// so it sends one query for each pattern.
func (a *api) ownUsage(ctx context.Context, s *auth.Scope, q sup.UsageQuery) (all sup.Usage, err error) {
	for _, pattern := range s.DistinctApps() {
		if q.Supervisor = sup.Name(pattern); !strings.HasSuffix(pattern, "*") {
			q.Supervisor += "/*" // the app need not exist
		}
		part, err := a.node.Usage(ctx, q)
		if err != nil {
			return part, err
		}
		if all.Nodes == nil {
			all = part
			continue
		}
		all.Commands = q.Top(append(all.Commands, part.Commands...))
		for _, n := range part.Nodes {
			if i := slices.IndexFunc(all.Nodes, func(m sup.NodeUsage) bool { return m.Node == n.Node }); i >= 0 {
				total := &all.Nodes[i]
				total.Commands, total.CPU, total.MemoryBytes = total.Commands+n.Commands, total.CPU+n.CPU, total.MemoryBytes+n.MemoryBytes
				total.Error = cmp.Or(total.Error, n.Error)
			}
		}
	}
	return all, nil
}
