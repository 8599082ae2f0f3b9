package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/admission"
	"github.com/supnode/supnode/node/internal/scopes"
	sup "github.com/supnode/supnode/supervisor"
)

// This file applies package scopes to the requests of tokens that are limited to apps. Every other request has a nil
// grant, and passes unchanged.

// checkRequest checks a command before any hook sees it.
func (s *server) checkRequest(grant *auth.Grant, cmd fsm.Command) *sup.Problem {
	if grant == nil {
		return nil
	}
	return scopes.New(grant, s.View).CheckRequest(cmd)
}

// checkProposal checks a command again after admission has completed it, and returns the command to propose.
func (s *server) checkProposal(grant *auth.Grant, cmd fsm.Command) (fsm.Command, *sup.Problem) {
	if grant == nil {
		return cmd, nil
	}
	if cmd.Request != nil && s.isRetry(cmd) {
		cmd = scopes.WithPrivateNetworks(cmd)
	}
	return cmd, scopes.New(grant, s.View).CheckProposal(cmd)
}

// admissionFor returns checks whose refusals name no app outside a grant.
func (s *server) admissionFor(grant *auth.Grant) *admission.Checker {
	checker := s.admission()
	if grant != nil {
		checker.Hides = func(app sup.Name) bool { return !grant.Scope.HasApp(app) }
	}
	return checker
}

// limitQuery refuses a query that the client of ctx may not make, and otherwise adds the client's grant to it.
func (s *server) limitQuery(ctx context.Context, q backend.Query) (_ backend.Query, err error) {
	q.Grant, err = s.node.access.GrantOf(ctx)
	if q.Grant == nil {
		return q, err
	}
	return q, orNil(scopes.New(q.Grant, s.View).CheckQuery(q))
}

// answerVisibleSecrets answers a QuerySecrets that has a grant. Its cursor is the name of a visible secret.
func (s *server) answerVisibleSecrets(q backend.Query) (backend.Answer, error) {
	checker, limit := scopes.New(q.Grant, s.View), maxSecretsPage
	if q.Limit > 0 {
		limit = min(limit, q.Limit)
	}
	var visible []sup.SecretInfo
	for q.Limit = 0; ; {
		a, err := s.answer(q)
		if err != nil {
			return a, err
		}
		visible, q.After = append(visible, checker.VisibleSecrets(a.Secrets)...), a.Next
		a.Secrets, a.Next = visible, ""
		switch {
		case len(visible) > limit:
			a.Secrets, a.Next = visible[:limit], visible[limit-1].Name
			return a, nil
		case len(visible) == 0 && q.Secret != nil && *q.Secret != "":
			return a, fsm.SecretNotFound(*q.Secret)
		case q.After == "":
			return a, nil
		}
	}
}
