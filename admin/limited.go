package admin

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

// A class says how the gate treats an operation for a token that is limited to apps. The zero value refuses it.
type class struct {
	name   string // published as x-supnode-class
	param  string // the query parameter that names the app, if the path does not
	isLog  bool   // a viewer may use it with Scope.Logs
	filter func(s *auth.Scope, body any)
}

// The classes. Roles apply as they do to other tokens, unless a class says otherwise.
var (
	ofApp     = class{name: "app"} // the request must name one of the token's apps, and may change only an unlocked one
	ofLogs    = class{name: "app", isLog: true}
	ofData    = class{name: "data"}    // like ofCommand, but Scope.Data takes the place of the role
	ofCommand = class{name: "command"} // the leader decides
	ofList    = class{name: "list"}    // the answer has only the token's apps
	ofAnyone  = class{name: "open"}
	ofCluster = class{name: "cluster"}
)

func (c class) namedBy(param string) class {
	c.param = param
	return c
}

// filtered returns the class of a list whose response body passes through a filter.
func filtered[Body any](filter func(*auth.Scope, *Body)) class {
	c := ofList
	c.filter = func(s *auth.Scope, body any) { filter(s, body.(*Body)) }
	return c
}

// grantOf returns the grant of a request's token, or nil unless that is limited to apps.
func grantOf(ctx context.Context) *auth.Grant {
	if who, ok := ctx.Value(grantKey{}).(*caller); ok {
		return who.grant
	}
	return nil
}

// checkClass refuses an operation that a limited token cannot use for any app.
func (to route) checkClass(grant *auth.Grant, request string) *sup.Problem {
	switch c := to.class; {
	case c.name == "" || c.name == ofCluster.name:
		return grant.Refuse("is limited to apps, and %s concerns the whole cluster; use an unlimited token", request)
	case c.name == ofData.name:
		return grant.CheckData()
	case c.isLog && grant.Scope.Logs, grant.Role.Includes(to.role):
		return nil
	case c.isLog:
		return grant.Refuse("cannot read logs; use a token that was created with --logs")
	}
	return grant.Refuse("has the %s role, and %s requires the %s role", grant.Role, request, to.role)
}

// checkScope authorizes a request with a limited token, as far as that needs no state.
func (g *gate) checkScope(grant *auth.Grant, r *http.Request, pattern string) *sup.Problem {
	if pattern == "" || pattern == documentPattern { // the first gets 404 or 405
		return nil
	}
	to := g.routes[pattern]
	if p := to.checkClass(grant, r.Method+" "+pathOf(pattern)); p != nil {
		return p
	}
	name, isRequired := to.appOf(r, pattern)
	if name == "" && !isRequired {
		return nil
	}
	// No name has such segments, and they must not reach a file's path.
	if whole := r.URL.Path + "/" + strings.TrimSuffix(string(name), "/"); name != "" && path.Clean(whole) != whole {
		name = "/"
	}
	return grant.CheckApp(name)
}

// pathOf returns the path of a mux pattern.
func pathOf(pattern string) string {
	_, path, _ := strings.Cut(pattern, " ")
	return path
}

// appOf returns the supervisor or volume that a request names outside its body, and whether it must name one.
func (to route) appOf(r *http.Request, pattern string) (name sup.Name, isRequired bool) {
	if i := slices.Index(strings.Split(pathOf(pattern), "/"), "{sup}"); i >= 0 {
		segment, _ := url.PathUnescape(strings.Split(r.URL.EscapedPath(), "/")[i]) // the mux has matched it
		return sup.Name(segment), true
	}
	if to.class.param != "" {
		return sup.Name(r.URL.Query().Get(to.class.param)), true
	}
	return sup.Name(r.URL.Query().Get("supervisor")), to.class.name == ofApp.name // a list would say whether it exists
}

// checkLock asks the leader whether a limited token may change the app of a request. Consoles, tunnels, signals and
// checkpoints submit no command that the leader could refuse.
func (g *gate) checkLock(r *http.Request, pattern string) (p *sup.Problem) {
	if grantOf(r.Context()) == nil || needed(r.Method) == Viewer {
		return nil
	}
	name, isRequired := g.routes[pattern].appOf(r, pattern)
	if !isRequired {
		return nil
	}
	if err := g.authority.CheckUnlocked(r.Context(), name); err != nil && !errors.As(err, &p) {
		p = &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	}
	return p
}

// withOwnKeys moves the idempotency keys of a limited token into a space of its own. The token could otherwise read
// the outcome of another client's request, or occupy its key.
func withOwnKeys(r *http.Request) *http.Request {
	grant := grantOf(r.Context())
	if grant == nil {
		return r
	}
	own := func(key string) string {
		sum := sha256.Sum256([]byte(grant.Token + "\x00" + key))
		return hex.EncodeToString(sum[:])
	}
	r = r.WithContext(r.Context()) // a copy
	if key := r.Header.Get(keyHeader); key != "" {
		r.Header = r.Header.Clone()
		r.Header.Set(keyHeader, own(key))
	}
	if query := r.URL.Query(); query.Get("request") != "" {
		query.Set("request", own(query.Get("request")))
		r.URL = new(*r.URL)
		r.URL.RawQuery = query.Encode()
	}
	return r
}
