package admin

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	sup "github.com/supnode/supnode/supervisor"
)

// Role determines a token's permissions. Each role includes those before it.
type Role = sup.Role

// The roles.
const (
	Viewer   = sup.RoleViewer
	Operator = sup.RoleOperator
	Admin    = sup.RoleAdmin
)

// Roles lists the roles from least to most privileged.
var Roles = sup.Roles

// needs is the operation metadata key for the required role. By default, reads need Viewer and writes
// need Operator.
const needs = "needs"

// needed returns the default role for an HTTP method.
func needed(method string) Role {
	if method == http.MethodGet || method == http.MethodHead {
		return Viewer
	}
	return Operator
}

// Token is a bearer token that grants a role. Only its digest is stored.
type Token struct {
	Name   string // shown in logs and events
	Role   Role
	Digest [sha256.Size]byte
}

// NewToken returns the Token for the secret text.
func NewToken(name string, role Role, text string) Token {
	return Token{Name: name, Role: role, Digest: sha256.Sum256([]byte(text))}
}

// Tokens is a set of tokens that can be replaced while requests are being served.
type Tokens struct {
	open  bool // authentication is disabled
	inUse atomic.Pointer[map[[sha256.Size]byte]*grant]
}

// grant is an active token.
type grant struct {
	Token
	gone chan struct{} // closed when the token is revoked or its role changes
}

// NewTokens returns a token set. An empty list disables authentication.
func NewTokens(list []Token) *Tokens {
	t := &Tokens{open: len(list) == 0}
	t.inUse.Store(&map[[sha256.Size]byte]*grant{})
	t.Set(list)
	return t
}

// Set replaces the tokens and closes the streams of any that were removed or changed role. It must
// not be called concurrently.
func (t *Tokens) Set(list []Token) {
	before, next := *t.inUse.Load(), map[[sha256.Size]byte]*grant{}
	for _, token := range list {
		g := &grant{token, make(chan struct{})}
		if was := before[token.Digest]; was != nil && was.Role == token.Role {
			g.gone = was.gone
		}
		next[token.Digest] = g
	}
	t.inUse.Store(&next)
	for digest, was := range before {
		if now := next[digest]; now == nil || now.gone != was.gone {
			close(was.gone)
		}
	}
}

// check returns the request's token if it has the needed role, and nil, nil if authentication is
// disabled. Lookup is by digest, so its timing reveals nothing about a token.
func (t *Tokens) check(r *http.Request, needed Role) (*grant, *sup.Problem) {
	if t.open {
		return nil, nil
	}
	scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if text = strings.TrimSpace(text); text == "" || !strings.EqualFold(scheme, "Bearer") {
		return nil, &sup.Problem{Code: sup.CodeUnauthorized, Detail: "missing header Authorization: Bearer TOKEN"}
	}
	token := (*t.inUse.Load())[sha256.Sum256([]byte(text))]
	switch {
	case token == nil:
		return nil, &sup.Problem{Code: sup.CodeUnauthorized, Detail: "unknown token"}
	case !token.Role.Includes(needed):
		return token, &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("%s %s requires the %s role; token %q has the %s role",
			r.Method, r.URL.Path, needed, token.Name, token.Role)}
	}
	return token, nil
}
