package admin

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// Minimum intervals between rejection log lines: for the same client and reason, and overall.
const (
	refusedAgain = 10 * time.Minute
	refusedNext  = time.Second
)

// maxLoggedPath bounds the logged length of a request's path, in bytes.
const maxLoggedPath = 512

// audit logs writes, by token name, and rejected requests.
type audit struct {
	log hclog.Logger

	mu       sync.Mutex // guards the fields below
	row      string     // the client and reason of the last refusal that was logged
	loggedAt time.Time  // when it was logged
	more     int        // refusals suppressed since then
}

// admitted adds the client's identity to the request's context.
func admitted(r *http.Request, who *grant) *http.Request {
	if who == nil {
		return r
	}
	return r.WithContext(node.WithAsker(context.WithValue(r.Context(), grantKey{}, who), who.Name))
}

// grantKey is the context key for a request's token.
type grantKey struct{}

// answered logs an attempted write.
func (a *audit) answered(r *http.Request, who *grant, status int) {
	if who == nil || needed(r.Method) == Viewer {
		return
	}
	asked := r.URL.RequestURI()
	a.log.Info("audit", "by", who.Name, "role", string(who.Role), "client", r.RemoteAddr, "method", r.Method, "path", asked[:min(len(asked), maxLoggedPath)], "status", cmp.Or(status, http.StatusOK))
}

// refused logs an authorization failure, rate-limited, with a count of the suppressed lines.
func (a *audit) refused(r *http.Request, who *grant, p *sup.Problem, now time.Time) {
	client, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		client = r.RemoteAddr
	}
	kv := []any{"client", client, "reason", p.Detail}
	if who != nil {
		kv = append(kv, "by", who.Name)
	}
	row := client + " " + string(p.Code)
	a.mu.Lock()
	pause := refusedNext
	if row == a.row {
		pause = refusedAgain
	}
	if now.Sub(a.loggedAt) < pause {
		a.more++
		a.mu.Unlock()
		return
	}
	if a.more > 0 {
		kv = append(kv, "suppressed", a.more)
	}
	a.row, a.loggedAt, a.more = row, now, 0
	a.mu.Unlock()
	a.log.Warn("request rejected", kv...)
}
