package admin

import (
	"net/http"
	"net/url"

	sup "github.com/supnode/supnode/supervisor"
)

// guarded reports whether this node has tokens.
func (g *gate) guarded() bool { return !g.tokens.open }

// judge refuses a token that another node forwards as that node's clients sent it.
func (g *gate) judge(token string, needs sup.Role) *sup.Problem {
	asked := &http.Request{Method: "a forwarded", URL: &url.URL{Path: "request"}, Header: http.Header{}}
	if token != "" {
		asked.Header.Set("Authorization", "Bearer "+token)
	}
	_, p := g.tokens.check(asked, Role(needs))
	return p
}
