package ports

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// An operator who has turned on a password or the maintenance mode relies on it from that moment. The leader therefore
// answers such a request only when the nodes enforce the new rules, and names those that have not said so.

// methodRules waits briefly until a node's proxy enforces some rules: rulesQuery → bool.
const methodRules = "routes.rules"

const (
	// confirmTimeout bounds the wait for all nodes, besides the network's share.
	confirmTimeout = 5 * time.Second
	// rulesWait is how long a node holds a call of methodRules. The rules may change again meanwhile.
	rulesWait = 500 * time.Millisecond
	rulesPoll = 2 * time.Millisecond
	// confirmPause lies between two rounds of calls.
	confirmPause = 100 * time.Millisecond
)

// rulesQuery selects the routes of an app, or those whose password names a secret.
type rulesQuery struct {
	App    sup.Name `cbor:"1,keyasint,omitempty"`
	Secret string   `cbor:"2,keyasint,omitempty"`
	Digest string   `cbor:"3,keyasint,omitempty"` // the result of digest that the caller expects
}

// queryFor returns the routes whose rules a command can change.
func queryFor(cmd *fsm.Command) (q rulesQuery) {
	switch {
	case cmd.PutSecret != nil && !cmd.PutSecret.DryRun:
		q.Secret = cmd.PutSecret.Name
	case cmd.RevertSecret != nil:
		q.Secret = cmd.RevertSecret.Name
	case cmd.SetMaintenance != nil, cmd.ApplyManifest != nil, cmd.Rollback != nil, cmd.StartSupervisor != nil:
		q.App = fsm.TopLevel(cmd.Concerns().Supervisor)
	}
	return q
}

// mayAddRules spares most commands the search of the routes.
func mayAddRules(cmd *fsm.Command) bool {
	var spec *sup.Spec
	if cmd.ApplyManifest != nil {
		spec = &cmd.ApplyManifest.Spec
	} else if cmd.StartSupervisor != nil {
		spec = &cmd.StartSupervisor.Spec
	}
	for _, c := range spec.Workers("", sup.DeclaredWorkers) {
		if r := c.Route; r != nil && (r.IsProtected() || r.Compress || len(r.Headers) > 0) {
			return true
		}
	}
	return cmd.SetMaintenance != nil || cmd.Rollback != nil
}

// routes returns the selected routes that have any rule.
func (q rulesQuery) routes(t *fsm.Services) []fsm.Route {
	return slices.DeleteFunc(slices.Concat(t.Routes, t.Stopped), func(r fsm.Route) bool {
		isSelected := fsm.TopLevel(r.Owner.Supervisor) == q.App || q.Secret != "" && r.PasswordSecret() == q.Secret
		return !isSelected || r.Guard == nil && !r.Compress && len(r.Headers) == 0
	})
}

// digest stands for the rules of the selected routes. It is empty if they have none.
func (q rulesQuery) digest(t *fsm.Services) string {
	var text []byte
	for _, r := range q.routes(t) {
		text = fmt.Appendf(text, "%s %s %t %q\n", r.Name(), view.GuardDigest(t, &r), r.Compress, r.Headers) // fmt sorts a map
	}
	if text == nil {
		return ""
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// enforces answers methodRules.
func (r *Router) enforces(ctx context.Context, q rulesQuery) bool {
	ctx, cancel := context.WithTimeout(ctx, rulesWait)
	defer cancel()
	var checked *proxy.Config
	for {
		now := r.Proxy.Enforced()
		if now != nil && now != checked && q.digest(&now.Services) == q.Digest {
			return true
		}
		checked = now
		if !poll.Sleep(ctx, rulesPoll) {
			return false
		}
	}
}

// confirmRules is the hook Around.
func (r *Router) confirmRules(server service.Server, cmd *fsm.Command) func(context.Context, *fsm.Outcome) {
	q, before := queryFor(cmd), r.table.load()
	if q == (rulesQuery{}) || !mayAddRules(cmd) && len(q.routes(&before.Services)) == 0 {
		return nil
	}
	return func(ctx context.Context, o *fsm.Outcome) {
		o.Unconfirmed = r.awaitRules(ctx, server, q, &before.Services)
	}
}

// awaitRules returns the nodes that accept or answer the requests of the selected routes, and may lack their rules.
func (r *Router) awaitRules(ctx context.Context, server service.Server, q rulesQuery, before *fsm.Services) []sup.NodeName {
	ctx, cancel := context.WithTimeout(ctx, r.peers.Port.Timeout(confirmTimeout))
	defer cancel()
	var now fsm.Services
	server.ViewServices(func(_ *fsm.State, services fsm.Services) { now = services })
	pending := map[sup.NodeName]bool{}
	for _, route := range slices.Concat(q.routes(before), q.routes(&now)) {
		for _, node := range route.Nodes {
			pending[node] = true
		}
		for _, b := range route.Replicas() {
			pending[b.Node] = true
		}
	}
	if q.digest(before) == q.digest(&now) { // it may be a retry, but a node that is down is no news
		for _, n := range now.Nodes {
			if !n.Live {
				delete(pending, n.Name)
			}
		}
	}
	for {
		q.Digest = q.digest(&now)
		asked := slices.DeleteFunc(slices.Clone(now.Nodes), func(n fsm.ServiceNode) bool { return !n.Live || !pending[n.Name] })
		confirmed := peers.FanOut(asked, func(n fsm.ServiceNode) (enforces bool) {
			return r.peers.Port.Call(ctx, n.Addr, n.Name, methodRules, q, &enforces) == nil && enforces
		})
		for i, n := range asked {
			pending[n.Name] = !confirmed[i]
		}
		if !slices.Contains(confirmed, false) || !poll.Sleep(ctx, confirmPause) {
			break
		}
		server.ViewServices(func(_ *fsm.State, services fsm.Services) { now = services })
	}
	maps.DeleteFunc(pending, func(name sup.NodeName, isPending bool) bool {
		return !isPending || !slices.ContainsFunc(now.Nodes, func(n fsm.ServiceNode) bool { return n.Name == name })
	})
	return slices.Sorted(maps.Keys(pending))
}
