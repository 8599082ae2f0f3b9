package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/node/internal/consensus/view"
	sup "github.com/supnode/supnode/supervisor"
)

// Stored implements auth.Authority.
func (s *Service) Stored() bool { return s.host.View.Load().StoresTokens() }

var _ auth.Learner = (*Service)(nil)

// IsNew implements auth.Learner.
func (s *Service) IsNew() bool { return !s.host.View.Load().Joined }

// AwaitTokens implements auth.Learner.
func (s *Service) AwaitTokens(ctx context.Context) error {
	return s.host.AwaitView(ctx, "which tokens are valid", func(v *view.Snapshot) bool {
		return v.HasTokens() || v.TokenMode.Known() && s.host.Server() == nil
	})
}

// Authenticate implements auth.Authority. It compares hashes, so its timing reveals nothing about a token.
func (s *Service) Authenticate(secret string) (auth.Token, *sup.Problem) {
	refuse := func(code sup.Code, format string, args ...any) (auth.Token, *sup.Problem) {
		return auth.Token{}, &sup.Problem{Code: code, Node: s.host.Peers.Name, Detail: fmt.Sprintf(format, args...)}
	}
	now, hash := s.host.View.Load(), auth.Hash(secret)
	switch {
	case !now.StoresTokens(): // a recovery has just removed them
		return refuse(sup.CodeUnauthorized, "unknown token")
	case s.host.Server() == nil:
		return refuse(sup.CodeNotAServer, "node %s is an agent, and only servers accept tokens: ask a server (%s)",
			s.host.Peers.Name, strings.Join(now.TokenState().Servers, ", "))
	case secret == "":
		return refuse(sup.CodeUnauthorized, "missing header Authorization: Bearer TOKEN")
	case !now.HasTokens():
		return refuse(sup.CodeNoLeader, "server %s has not received the current tokens yet: ask another server", s.host.Peers.Name)
	}
	i := slices.IndexFunc(now.Tokens.Content.Tokens, func(t fsm.Token) bool { return t.SHA256 == hash })
	if i < 0 {
		return refuse(sup.CodeUnauthorized, "unknown token; this cluster stores its tokens, so admin.tokens_file has no effect")
	}
	t := now.Tokens.Content.Tokens[i]
	if hasExpired(t) {
		return refuse(sup.CodeUnauthorized, "token %q expired on %s", t.Name, timeOf(t.Expires).Format(time.RFC3339))
	}
	grant, err := grantOf(t)
	switch {
	case err != nil:
		return refuse(sup.CodeForbidden, "%s", err)
	case grant == nil:
		return auth.Token{Name: t.Name, Role: t.Role, SHA256: hash}, nil
	case s.insecure:
		return refuse(sup.CodeForbidden, insecurePort, s.host.Peers.Name)
	}
	return auth.Token{Name: t.Name, Role: auth.RoleLimited, SHA256: hash, Grant: grant}, nil
}

// Check returns a problem unless a stored token has the needed role. A limited token has none.
func (s *Service) Check(secret string, needs sup.Role) *sup.Problem {
	t, p := s.Authenticate(secret)
	if p != nil {
		return p
	}
	if t.Grant != nil {
		return t.Grant.Refuse("is limited to apps, so it works only at the API of a server")
	}
	return checkRole(t.Name, t.Role, needs)
}

// CheckAdmitted is like Check for a request that the gate of a server has admitted, which may have a limited token.
func (s *Service) CheckAdmitted(secret string, needs sup.Role) *sup.Problem {
	t, p := s.Authenticate(secret)
	if p != nil {
		return p
	}
	if t.Grant != nil {
		return checkRole(t.Name, t.Grant.Ceiling(), needs)
	}
	return checkRole(t.Name, t.Role, needs)
}

func checkRole(token string, has, needs sup.Role) *sup.Problem {
	if has.Includes(needs) {
		return nil
	}
	return &sup.Problem{
		Code: sup.CodeForbidden, Detail: fmt.Sprintf("this request requires the %s role; token %q has the %s role", needs, token, has),
	}
}

// timeOf returns nil for zero.
func timeOf(wall int64) *time.Time {
	if wall == 0 {
		return nil
	}
	return new(time.Unix(0, wall).UTC())
}
