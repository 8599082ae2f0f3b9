package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// stored reports whether the cluster stores its tokens.
func (g *gate) stored() bool { return g.authority != nil && g.authority.Stored() }

// requiresTokens reports whether this node checks tokens.
func (g *gate) requiresTokens() bool { return !g.tokens.open || g.stored() }

// recheckKey is the context key of a func() *sup.Problem that repeats the authorization of a request.
type recheckKey struct{}

// authorize checks the request's token. Probes, the Unix socket and static files need none. recheck
// returns a problem once the token has been revoked, has expired or has lost its role.
func (g *gate) authorize(r *http.Request, pattern string) (who *caller, recheck func() *sup.Problem, p *sup.Problem) {
	valid := func() *sup.Problem { return nil }
	if probe(r) || onSocket(r) || pattern == dashboardPage || pattern == dashboardFiles {
		return nil, valid, nil
	}
	role, secret, request := needed(r.Method), bearerOf(r), r.Method+" "+r.URL.Path
	if to, ok := g.routes[pattern]; ok {
		role = to.role
	}
	if p := g.awaitTokens(r.Context(), secret, pattern); p != nil {
		return nil, valid, p
	}
	if p := g.checkStranger(r); p != nil {
		return nil, valid, p
	}
	check := func() (*caller, *sup.Problem) {
		who, p := g.check(secret, role, request)
		if who != nil && who.grant != nil {
			p = g.checkScope(who.grant, r, pattern)
		}
		return who, p
	}
	who, p = check()
	if p != nil && p.Code == sup.CodeNotAServer && pattern == metricsPattern {
		return nil, valid, g.authorizeAtServer(r.Context(), secret)
	}
	return who, func() *sup.Problem {
		_, p := check()
		return p
	}, p
}

// awaitTokens holds a request until the node knows whether its tokens file applies. A node that has never
// joined uses that file for diagnostics, which explain why it cannot join.
func (g *gate) awaitTokens(ctx context.Context, secret, pattern string) (p *sup.Problem) {
	learner, ok := g.authority.(auth.Learner)
	if !ok || secret == "" || !g.requiresTokens() {
		return nil
	}
	if diagnostic := g.routes[pattern].own || pattern == metricsPattern; diagnostic && learner.IsNew() {
		return nil
	}
	if err := learner.AwaitTokens(ctx); err != nil && !errors.As(err, &p) {
		p = &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	}
	return p
}

// check returns the token with the given secret, and a problem unless it has the needed role. It returns
// nil, nil if authentication is disabled.
func (g *gate) check(secret string, needs Role, request string) (who *caller, p *sup.Problem) {
	switch {
	case g.stored():
		t, p := g.authority.Authenticate(secret)
		if p != nil {
			return nil, p
		}
		who = &caller{Name: t.Name, Role: t.Role, grant: t.Grant}
	case g.tokens.open:
		return nil, nil
	default:
		if who, p = g.tokens.authenticate(secret); p != nil {
			return nil, p
		}
	}
	if !who.Role.Includes(needs) {
		p = &sup.Problem{
			Code: sup.CodeForbidden, Detail: fmt.Sprintf("%s requires the %s role; token %q has the %s role",
				request, needs, who.Name, who.Role),
		}
	}
	return who, p
}

// authorizeAtServer lets any server check a viewer's token. It serves the metrics of an agent, which no
// other node can report, and which matter most when there is no leader.
func (g *gate) authorizeAtServer(ctx context.Context, secret string) (p *sup.Problem) {
	_, err := g.node.Read(rpc.ForClient(ctx, rpc.Client{Token: secret, Role: Viewer}), backend.Query{Kind: backend.QueryCluster, Stale: true})
	if err != nil && !errors.As(err, &p) {
		p = &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	}
	return p
}

// authorizeForwarded checks the client token of a request that another node forwarded.
func (g *gate) authorizeForwarded(token string, needs sup.Role) *sup.Problem {
	_, p := g.check(token, needs, "a forwarded request")
	return p
}
