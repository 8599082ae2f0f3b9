// Package auth is the contract between a node, which knows the tokens that its cluster stores, and
// package admin, which knows the node's tokens file.
package auth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	"github.com/supnode/supnode/internal/host/reload"
	sup "github.com/supnode/supnode/supervisor"
)

// Token is a bearer token without its secret.
type Token struct {
	Name   string   `json:"name"`
	Role   sup.Role `json:"role" enum:"viewer,operator,admin"`
	SHA256 string   `json:"sha256" doc:"SHA-256 of the token, in lowercase hexadecimal."`
	// Grant is set if the token is limited to apps. Role is then RoleLimited.
	Grant *Grant `json:"-"`
}

// Hash returns the SHA256 of the token with the given secret.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Files gives the current contents of the files of a node's admin API.
type Files struct {
	Tokens       func() []Token
	Certificates func() []reload.Certificate
	// TLSError returns the reason why the previous certificate is still in use, or nil.
	TLSError func() error
}

// Authority is a node's view of the stored tokens.
type Authority interface {
	// Attach lets the node compare and import the files.
	Attach(Files)
	// Stored reports whether the cluster stores its tokens, so that files grant nothing.
	Stored() bool
	// Authenticate looks up a stored token. On an agent, it fails with not_a_server.
	Authenticate(secret string) (Token, *sup.Problem)
	// List returns the stored tokens or, before the import, those in the leader's file.
	List(context.Context) ([]ListedToken, error)
	// Announce waits briefly until the nodes know of the latest change. It returns the servers that do not.
	Announce(context.Context) ([]sup.NodeName, error)

	// The other methods serve requests with a limited token, which only servers accept.

	// CheckUnlocked asks the leader whether the client of the context may change an app.
	CheckUnlocked(ctx context.Context, app sup.Name) error
	// Reach describes what a grant covers, according to this server's replica.
	Reach(*Grant) Reach
	// HasApp reports whether this server's replica has a running or stopped app.
	HasApp(sup.Name) bool
}

// Learner is an Authority that may not know yet whether the cluster stores its tokens.
type Learner interface {
	// AwaitTokens waits until the node knows which tokens are valid. Until then, it must accept none.
	AwaitTokens(context.Context) error
	// IsNew reports whether the node has never joined a cluster.
	IsNew() bool
}
