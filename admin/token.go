package admin

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"sync/atomic"

	"github.com/supnode/supnode/internal/api/auth"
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

// caller is the token of a request.
type caller struct {
	Name  string
	Role  Role        // grants nothing if grant is set
	grant *auth.Grant // set if the token is limited to apps
}

// roleInApps returns the role that the token has wherever it applies.
func (c *caller) roleInApps() Role {
	if c.grant != nil {
		return c.grant.Role
	}
	return c.Role
}

// NewToken returns the Token for the secret text.
func NewToken(name string, role Role, text string) Token {
	return Token{Name: name, Role: role, Digest: sha256.Sum256([]byte(text))}
}

// Tokens is a set of tokens that can be replaced while requests are being served. It has no effect once
// the cluster stores its tokens.
type Tokens struct {
	open    bool // authentication is disabled
	inUse   atomic.Pointer[map[[sha256.Size]byte]Token]
	changed atomic.Pointer[func()] // optional; called by Set
}

// NewTokens returns a token set. An empty list means the same as in Options.
func NewTokens(list []Token) *Tokens {
	t := &Tokens{open: len(list) == 0}
	t.Set(list)
	return t
}

// Set replaces the tokens. The streams of a token end if it was removed or has lost the role that they need.
func (t *Tokens) Set(list []Token) {
	next := map[[sha256.Size]byte]Token{}
	for _, token := range list {
		next[token.Digest] = token
	}
	before := t.inUse.Swap(&next)
	if changed := t.changed.Load(); changed != nil && !maps.Equal(*before, next) {
		(*changed)()
	}
}

func (t *Tokens) list() (all []auth.Token) {
	for digest, token := range *t.inUse.Load() {
		all = append(all, auth.Token{Name: token.Name, Role: token.Role, SHA256: hex.EncodeToString(digest[:])})
	}
	return all
}

// authenticate looks a token up by its digest, so its timing reveals nothing about a token.
func (t *Tokens) authenticate(secret string) (*caller, *sup.Problem) {
	if secret == "" {
		return nil, &sup.Problem{Code: sup.CodeUnauthorized, Detail: "missing header Authorization: Bearer TOKEN"}
	}
	token, known := (*t.inUse.Load())[sha256.Sum256([]byte(secret))]
	if !known {
		return nil, &sup.Problem{Code: sup.CodeUnauthorized, Detail: "unknown token"}
	}
	return &caller{Name: token.Name, Role: token.Role}, nil
}
