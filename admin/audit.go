package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/reqctx"
	sup "github.com/supnode/supnode/supervisor"
)

// Minimum intervals between rejection log lines: for the same client and reason, and overall.
const (
	refusedAgain = 10 * time.Minute
	refusedNext  = time.Second
)

// These bound the logged length of a request's path and of a command line, in bytes.
const maxLoggedPath, maxLoggedCommand = 512, 4096

// audited is the operation metadata key for an auditPolicy. By default, changes and all operations that
// need Admin are audited. A read that exports data must declare it.
const audited = "audited"

// auditPolicy says whose requests for an operation are logged.
type auditPolicy int

const (
	auditNever  auditPolicy = iota
	auditTokens             // for application traffic, such as messages to actors
	auditAlways
)

func auditPolicyOf(op huma.Operation, role Role) auditPolicy {
	if declared, ok := op.Metadata[audited].(auditPolicy); ok {
		return declared
	}
	if role == Admin || role == Operator && op.Method != http.MethodGet {
		return auditAlways
	}
	return auditNever
}

// audit logs audited operations and rejected requests.
type audit struct {
	log hclog.Logger

	mu       sync.Mutex // guards the fields below
	row      string     // the client and reason of the last refusal that was logged
	loggedAt time.Time  // when it was logged
	more     int        // refusals suppressed since then
}

// admitted adds the client's identity to the request's context.
func admitted(r *http.Request, who *caller) *http.Request {
	if who == nil {
		return r
	}
	return r.WithContext(reqctx.WithRequester(context.WithValue(r.Context(), grantKey{}, who), who.Name))
}

// grantKey is the context key for a request's token.
type grantKey struct{}

// callerName names the client of a request in audit lines.
func callerName(ctx context.Context) string {
	if who, ok := ctx.Value(grantKey{}).(*caller); ok {
		return who.Name
	}
	if _, ok := ctx.Value(http.LocalAddrContextKey).(*net.UnixAddr); ok {
		return "socket"
	}
	return "anonymous"
}

// auditFields holds what a handler adds to the audit line of its request. It is in the request's context.
type auditFields struct{ object, command atomic.Value }

type auditFieldsKey struct{}

// auditObject adds an object that the path may not name to the request's audit line.
func auditObject(ctx context.Context, name string) {
	if fields, ok := ctx.Value(auditFieldsKey{}).(*auditFields); ok && name != "" {
		fields.object.Store(name)
	}
}

// auditProgram adds the command line of a request that starts a single child. A one-off command is removed
// when it ends, so that nothing else would record it.
func auditProgram(ctx context.Context, cmd fsm.Command) {
	var child *sup.ChildSpec
	if c := cmd.StartChild; c != nil {
		child = c.Spec
	} else if c := cmd.StartSupervisor; c != nil && len(c.Spec.Children) == 1 {
		child = &c.Spec.Children[0]
	}
	fields, ok := ctx.Value(auditFieldsKey{}).(*auditFields)
	if !ok || child == nil || child.Behavior != sup.ExecBehavior {
		return
	}
	program, _ := sup.ParseExecArgs(child.SpawnArgs()) // an invalid one is refused
	words := slices.DeleteFunc([]string{string(program.Image), program.Command}, func(word string) bool { return word == "" })
	fields.command.Store(fmt.Sprintf("%q", append(words, program.Args...)))
}

// begin prepares the audit line of a request, which the first call of log writes. That call must not
// wait for the end of the response, because a console or a download can last for hours.
func (a *audit) begin(r *http.Request, who *caller, to route) (_ *http.Request, log func(status int)) {
	if to.audit == auditNever || to.audit == auditTokens && who == nil {
		return r, func(int) {}
	}
	var fields auditFields
	var once sync.Once
	return r.WithContext(context.WithValue(r.Context(), auditFieldsKey{}, &fields)), func(status int) {
		once.Do(func() {
			kv, asked := []any{"by", callerName(r.Context())}, r.URL.RequestURI()
			if who != nil {
				kv = append(kv, "role", string(who.roleInApps()))
			}
			kv = append(kv, "client", r.RemoteAddr, "action", to.action)
			if name, ok := fields.object.Load().(string); ok {
				kv = append(kv, "object", name[:min(len(name), maxLoggedPath)])
			}
			if command, ok := fields.command.Load().(string); ok {
				kv = append(kv, "command", command[:min(len(command), maxLoggedCommand)])
			}
			a.log.Info("audit", append(kv, "method", r.Method, "path", asked[:min(len(asked), maxLoggedPath)], "status", status)...)
		})
	}
}

// refused logs an authorization failure, rate-limited, with a count of the suppressed lines.
func (a *audit) refused(r *http.Request, who *caller, p *sup.Problem, now time.Time) {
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
