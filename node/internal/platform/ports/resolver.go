package ports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// resolveTTL is how long a lookup is reused. An outdated endpoint is harmless, because its node
	// checks the incarnation.
	resolveTTL = 100 * time.Millisecond
	// refreshTimeout bounds a lookup for which an older result can stand in.
	refreshTimeout = time.Second
	// outageTTL is how long the older result is used after such a lookup failed.
	outageTTL = 5 * time.Second
)

// A Target is a port of a command or replica set.
type Target struct {
	Key  sup.Key
	Name string // a global name, instead of Key
	Port int    // 0 means each command's own port
}

// endpoint is a port of one incarnation.
type endpoint struct {
	connectRequest
	node sup.NodeName
}

// resolver maps a target to its endpoints and rotates over them.
type resolver struct {
	cluster Cluster
	timeout func(time.Duration) time.Duration // adds network latency
	target  Target
	// reachable probes an endpoint without blocking, so that no client waits for a dead node twice.
	reachable func(endpoint) bool
	// lagging is set while the nearest replica of the state may be out of date.
	lagging atomic.Bool

	mu       sync.Mutex
	children []sup.ChildInfo
	expires  time.Time
	turn     uint
	silent   proxy.Penalties
}

func newResolver(c Cluster, timeout func(time.Duration) time.Duration, t Target, reachable func(endpoint) bool) *resolver {
	return &resolver{cluster: c, timeout: timeout, target: t, reachable: reachable, turn: rand.Uint()}
}

// endpoints returns the endpoints in the order in which to try them.
func (r *resolver) endpoints(ctx context.Context) ([]endpoint, error) {
	children, err := r.resolve(ctx)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var ready, doubtful []endpoint
	for i := range children {
		c := &children[i]
		k := sup.Key{Supervisor: c.Supervisor, Child: c.ID}
		e := endpoint{connectRequest{k, sup.IncarnationOf(c.Incarnation), cmp.Or(r.target.Port, c.Port)}, c.Node}
		switch {
		case c.Behavior != sup.ExecBehavior:
			err = request.NotACommand(k, c.Behavior, "supports port forwarding")
		case e.Port == 0 && !c.HasPort():
			err = sup.InvalidSpec([]sup.FieldError{
				{Location: "port", Message: fmt.Sprintf("child %s has no port in its spec; specify one", k)},
			})
		case c.Status != sup.StatusRunning && c.Status != sup.StatusDisconnected:
			err = request.NotRunning(k, fmt.Sprintf("is %s", c.Status))
		case c.Status == sup.StatusDisconnected || c.Unready != "" || r.silent.Has(e.node, func() bool { return r.reachable(e) }):
			doubtful = append(doubtful, e)
		default:
			ready = append(ready, e)
		}
	}
	if len(ready)+len(doubtful) == 0 {
		return nil, err
	}
	r.turn++
	return append(rotate(ready, r.turn), rotate(doubtful, r.turn)...), nil
}

func rotate(list []endpoint, turn uint) []endpoint {
	i := turn % uint(max(1, len(list)))
	return slices.Concat(list[i:], list[:i])
}

// penalize moves the endpoints of a node to the end of the order until it is reachable again.
func (r *resolver) penalize(node sup.NodeName) { r.silent.Add(node) }

// distrust makes lookups ask the leader until the nearest replica agrees with it.
func (r *resolver) distrust() { r.lagging.Store(true) }

// resolve returns the children of the target. While one caller refreshes them, or while no server
// answers, the previous result is used.
func (r *resolver) resolve(ctx context.Context) ([]sup.ChildInfo, error) {
	r.mu.Lock()
	previous, valid := r.children, r.children != nil && time.Now().Before(r.expires)
	if !valid {
		r.expires = time.Now().Add(r.timeout(refreshTimeout))
	}
	r.mu.Unlock()
	if valid {
		return previous, nil
	}
	if previous != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout(refreshTimeout))
		defer cancel()
	}
	children, err := r.lookup(ctx)
	ttl := resolveTTL
	if previous != nil && unavailable(err) {
		children, err, ttl = previous, nil, outageTTL
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.children, r.expires = children, time.Now().Add(ttl)
	return children, err
}

// lookup reads the nearest replica of the state. The leader, if there is one, confirms a failed
// or distrusted lookup and a global name, which may have passed to another child.
func (r *resolver) lookup(ctx context.Context) ([]sup.ChildInfo, error) {
	children, err := r.read(ctx, true)
	if (err != nil || r.lagging.Load() || r.target.Name != "") && r.cluster.HasLeader() {
		ctx, cancel := context.WithTimeout(ctx, r.timeout(refreshTimeout))
		defer cancel()
		current, err := r.read(ctx, false)
		r.lagging.Store(err == nil && !slices.EqualFunc(children, current, sameRun))
		if !unavailable(err) {
			return current, err
		}
	}
	return children, err
}

func sameRun(a, b sup.ChildInfo) bool {
	return a.Incarnation == b.Incarnation && a.Status == b.Status && a.Unready == b.Unready
}

func (r *resolver) read(ctx context.Context, stale bool) ([]sup.ChildInfo, error) {
	child, _, err := r.cluster.Child(ctx, r.target.Key, r.target.Name, stale)
	if err == nil {
		return []sup.ChildInfo{*child}, nil
	}
	if codeOf(err) == sup.CodeChildNotFound {
		if replicas, err := r.cluster.Replicas(ctx, r.target.Key, stale); err != nil || len(replicas) > 0 {
			return replicas, timeoutProblem(ctx, err)
		}
	}
	return nil, timeoutProblem(ctx, err)
}

func codeOf(err error) sup.Code {
	if p, ok := errors.AsType[*sup.Problem](err); ok {
		return p.Code
	}
	return ""
}

// unavailable reports whether a read failed without an answer from the state.
func unavailable(err error) bool {
	return err != nil && (codeOf(err) == "" || codeOf(err) == sup.CodeNoLeader)
}
