package access

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/node/internal/scopes"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// insecurePort explains why a server with rpc.insecure has no limited tokens.
const insecurePort = "server %s has rpc.insecure, which lets any app pose as a node, so no token can be limited to apps; use rpc.tls"

// grantOf returns nil for an unlimited token, and an error for a limited one whose scope this release cannot read.
func grantOf(t fsm.Token) (*auth.Grant, error) {
	if t.Scope == "" && t.Role != auth.RoleLimited {
		return nil, nil
	}
	g, err := auth.ParseGrant(t.Scope)
	if err != nil {
		return nil, fmt.Errorf("token %q is unusable: %w", t.Name, err)
	}
	g.Token = t.Name
	return g, nil
}

// GrantOf looks up the client of a request that this server received or was forwarded. It returns nil if the client
// is not limited to apps, or if the request is a node's own.
func (s *Service) GrantOf(ctx context.Context) (*auth.Grant, error) {
	client := cmp.Or(rpc.ClientOf(ctx), rpc.CallerOf(ctx).Client)
	if client == nil || client.Token == "" || !s.Stored() {
		return nil, nil
	}
	t, p := s.Authenticate(client.Token)
	if p != nil {
		return nil, p
	}
	return t.Grant, nil
}

// CheckUnlocked implements auth.Authority.
func (s *Service) CheckUnlocked(ctx context.Context, app sup.Name) error {
	_, err := s.unlocked.Call(ctx, app)
	return err
}

func (s *Service) handleUnlocked(ctx context.Context, server service.Server, app sup.Name) (none struct{}, err error) {
	grant, err := s.GrantOf(ctx)
	if grant == nil {
		return none, err
	}
	if err := server.CatchUp(ctx); err != nil {
		return none, err
	}
	if p := scopes.New(grant, server.View).CheckChange(app); p != nil {
		return none, p
	}
	return none, nil
}

// Reach implements auth.Authority.
func (s *Service) Reach(grant *auth.Grant) auth.Reach {
	server := s.host.Server()
	if server == nil {
		return auth.Reach{}
	}
	return scopes.New(grant, server.View).Reach()
}

// HasApp implements auth.Authority.
func (s *Service) HasApp(name sup.Name) (has bool) {
	if server := s.host.Server(); server != nil {
		server.View(func(state *fsm.State) { has = state.Supervisor(name) != nil })
	}
	return has
}

// prepareScope fills in the defaults of a new limited token.
func (s *Service) prepareScope(server service.Server, r *service.Request) *sup.Problem {
	change := *r.Command.ChangeTokens
	if change.Create == nil || change.Create.Scope == "" {
		return nil
	}
	if s.insecure {
		return &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf(insecurePort, s.host.Peers.Name)}
	}
	change.Create = new(*change.Create)
	grant, err := grantOf(*change.Create)
	if err == nil {
		grant.Scope = scopes.New(grant, server.View).WithDefaults()
		change.Create.Scope = grant.Encode()
		_, err = grantOf(*change.Create) // the defaults may exceed the size limit
	}
	if err != nil {
		return sup.InvalidSpec([]sup.FieldError{{Location: "scope", Message: err.Error()}})
	}
	r.Command.ChangeTokens = &change
	return nil
}

// LockWarning returns a warning if a manifest, as it would be stored, keeps a limited token from changing its app.
func (s *Service) LockWarning(server service.Server, manifest *sup.Spec) (warnings []string) {
	var list *fsm.TokenList
	server.View(func(state *fsm.State) { list = cmp.Or(state.Tokens(), &fsm.TokenList{}) })
	for _, t := range list.Tokens {
		grant, _ := grantOf(t)
		if grant == nil || grant.Role != sup.RoleOperator || !grant.Scope.HasApp(manifest.Name) || hasExpired(t) {
			continue
		}
		if why := scopes.HostAccess(manifest); why != "" {
			warnings = append(warnings, fmt.Sprintf(
				"%s is locked, so tokens that are limited to it can only read it: %s, which gives access to the host", manifest.Name, why))
		}
		break
	}
	return warnings
}

func hasExpired(t fsm.Token) bool { return t.Expires != 0 && time.Now().UnixNano() >= t.Expires }
