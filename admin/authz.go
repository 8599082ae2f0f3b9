package admin

import (
	"net/http"
	"net/url"

	sup "github.com/supnode/supnode/supervisor"
)

// requiresTokens reports whether this node has tokens.
func (g *gate) requiresTokens() bool { return !g.tokens.open }

// authorizeForwarded checks the client token of a request that another node forwarded.
func (g *gate) authorizeForwarded(token string, needs sup.Role) *sup.Problem {
	asked := &http.Request{Method: "a forwarded", URL: &url.URL{Path: "request"}, Header: http.Header{}}
	if token != "" {
		asked.Header.Set("Authorization", "Bearer "+token)
	}
	_, p := g.tokens.check(asked, Role(needs))
	return p
}
