package actortest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/manifest/gospec"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// Cluster is the fake behind Context.Cluster. Its children start immediately, run no code and never
// exit on their own. Messages to them are recorded.
type Cluster struct {
	system *actorhost.System

	mu        sync.Mutex // guards what follows
	pools     []*pool
	made      uint64 // incarnations
	listeners map[*listener]bool
	events    []supervisor.Event
}

type pool struct {
	spec     supervisor.Spec // without children
	stopped  bool
	reason   string
	children []*child
	numbered uint64 // children made from its template
}

type child struct {
	spec     supervisor.ChildSpec
	inc      uint64
	restarts uint64
	names    []string
}

type listener struct{ callback func(supervisor.Event) }

var _ actor.Cluster = (*Cluster)(nil)

// Cluster returns the actor's fake cluster.
func (a *Actor) Cluster() *Cluster { return a.cluster }

// Emit publishes an event. OnLifecycleEvent callbacks run before it returns.
func (f *Cluster) Emit(e supervisor.Event) {
	f.mu.Lock()
	e.ID = uint64(len(f.events)) + 1
	f.events = append(f.events, e)
	listeners := slices.Collect(maps.Keys(f.listeners))
	f.mu.Unlock()
	for _, l := range listeners {
		l.callback(e)
	}
}

// OnLifecycleEvent implements actor.Cluster.
func (f *Cluster) OnLifecycleEvent(callback func(supervisor.Event)) (stop func()) {
	l := &listener{callback}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.listeners == nil {
		f.listeners = map[*listener]bool{}
	}
	f.listeners[l] = true
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.listeners, l)
	}
}

// Follow implements actor.Cluster.
func (f *Cluster) Follow(ctx context.Context, after uint64, callback func(supervisor.Event) error) error {
	news := make(chan struct{}, 1)
	defer f.OnLifecycleEvent(func(supervisor.Event) { poll.Notify(news) })()
	for {
		f.mu.Lock()
		next := slices.Clone(f.events[min(after, uint64(len(f.events))):])
		f.mu.Unlock()
		for _, e := range next {
			if err := callback(e); err != nil {
				return err
			}
			after = e.ID
		}
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// find looks up a supervisor. f.mu is held.
func (f *Cluster) find(n supervisor.Name) (*pool, error) {
	for _, p := range f.pools {
		if p.spec.Name == n {
			return p, nil
		}
	}
	return nil, &supervisor.Problem{
		Code: supervisor.CodeSupervisorNotFound, Supervisor: n, Detail: fmt.Sprintf("supervisor %q not found", n),
	}
}

// findRunning looks up a supervisor that has not stopped. f.mu is held.
func (f *Cluster) findRunning(n supervisor.Name) (*pool, error) {
	p, err := f.find(n)
	if err == nil && p.stopped {
		err = &supervisor.Problem{
			Code: supervisor.CodeSupervisorStopped, Supervisor: n, Reason: p.reason,
			Detail: fmt.Sprintf("supervisor %q is stopped", n),
		}
	}
	return p, err
}

func (f *Cluster) run(p *pool, c supervisor.ChildSpec) {
	f.made++
	p.children = append(p.children, &child{spec: c, inc: f.made, names: c.Names})
}

// StartSupervisor implements supervisor.Cluster.
func (f *Cluster) StartSupervisor(_ context.Context, s supervisor.Spec) (supervisor.Name, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Name == "" {
		s.Name = supervisor.Name(fmt.Sprint("sup-", len(f.pools)+1))
	}
	if wrong := append(s.Validate(), gospec.Errors("", &s)...); len(wrong) > 0 {
		return "", supervisor.InvalidSpec(wrong)
	}
	if p, err := f.find(s.Name); err == nil {
		if !p.stopped {
			return "", &supervisor.Problem{
				Code: supervisor.CodeDuplicateSupervisor, Supervisor: s.Name,
				Detail: fmt.Sprintf("supervisor %q already exists", s.Name),
			}
		}
		f.pools = slices.DeleteFunc(f.pools, func(o *pool) bool { return o == p })
	}
	s = s.WithDefaults()
	p := &pool{spec: s}
	p.spec.Children = nil
	f.pools = append(f.pools, p)
	for _, c := range s.Children {
		f.run(p, c)
	}
	return s.Name, nil
}

// ApplyManifest implements supervisor.Cluster.
func (f *Cluster) ApplyManifest(ctx context.Context, s supervisor.Spec) ([]supervisor.Change, error) {
	f.mu.Lock()
	p, err := f.findRunning(s.Name)
	if err != nil {
		f.mu.Unlock()
		_, err = f.StartSupervisor(ctx, s)
		return s.WithDefaults().Creation(), err
	}
	defer f.mu.Unlock()
	if wrong := append(s.Validate(), gospec.Errors("", &s)...); len(wrong) > 0 {
		return nil, supervisor.InvalidSpec(wrong)
	}
	s = s.WithDefaults()
	now := p.spec
	for _, c := range p.children {
		now.Children = append(now.Children, c.spec)
	}
	changes, before := now.Changes(s), p.children
	p.spec, p.children = s, nil
	p.spec.Children = nil
	if s.Strategy == supervisor.SimpleOneForOne {
		p.children = before
	}
	for _, c := range s.Children {
		i := slices.IndexFunc(before, func(o *child) bool { return o.spec.ID == c.ID && len(o.spec.Differing(c)) == 0 })
		if i < 0 {
			f.run(p, c)
		} else {
			p.children = append(p.children, before[i])
		}
	}
	return changes, nil
}

// StopSupervisor implements supervisor.Cluster.
func (f *Cluster) StopSupervisor(_ context.Context, n supervisor.Name, reason string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.findRunning(n)
	if err != nil {
		return err
	}
	reason = cmp.Or(reason, supervisor.ReasonShutdown)
	p.stopped, p.reason, p.children = true, reason, nil
	return nil
}

// StartChild implements supervisor.Cluster.
func (f *Cluster) StartChild(_ context.Context, n supervisor.Name, c supervisor.ChildSpec) (supervisor.ChildID, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.findRunning(n)
	if err != nil {
		return "", err
	}
	switch wrong := append(c.Validate(), gospec.Errors("supervisor.", c.Supervisor)...); {
	case p.spec.Strategy == supervisor.SimpleOneForOne:
		return "", wrongStrategy(p)
	case len(wrong) > 0:
		return "", supervisor.InvalidSpec(wrong)
	case p.child(c.ID) != nil:
		return "", &supervisor.Problem{
			Code: supervisor.CodeDuplicateChild, Supervisor: n, Child: c.ID,
			Detail: fmt.Sprintf("supervisor %q already has a child %q", n, c.ID),
		}
	}
	f.run(p, c.WithDefaults())
	return c.ID, nil
}

// StartChildArgs implements supervisor.Cluster.
func (f *Cluster) StartChildArgs(_ context.Context, n supervisor.Name, args []json.RawMessage) (supervisor.ChildID, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.findRunning(n)
	if err != nil {
		return "", err
	}
	if p.spec.Strategy != supervisor.SimpleOneForOne {
		return "", wrongStrategy(p)
	}
	p.numbered++
	c := p.spec.ChildTemplate.Make(supervisor.NthChild(p.numbered), nil)
	c.Args = append(c.Args, args...)
	f.run(p, c)
	return c.ID, nil
}

// GetOrStartChild supports supervisor.Handle.GetOrStart.
func (f *Cluster) GetOrStartChild(_ context.Context, k supervisor.Key, args []json.RawMessage) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.findRunning(k.Supervisor)
	switch {
	case err != nil || p.child(k.Child) != nil:
		return err
	case p.spec.Strategy != supervisor.SimpleOneForOne:
		return wrongStrategy(p)
	}
	c := p.spec.ChildTemplate.Make(k.Child, nil)
	c.Args = append(c.Args, args...)
	f.run(p, c)
	return nil
}

func wrongStrategy(p *pool) error {
	return &supervisor.Problem{Code: supervisor.CodeWrongStrategy, Supervisor: p.spec.Name, Strategy: p.spec.Strategy,
		Detail: fmt.Sprintf("supervisor %q has strategy %s, which does not support this operation", p.spec.Name, p.spec.Strategy)}
}

func (p *pool) child(id supervisor.ChildID) *child {
	for _, c := range p.children {
		if c.spec.ID == id {
			return c
		}
	}
	return nil
}

// with calls do for an existing child, under the lock.
func (f *Cluster) with(k supervisor.Key, do func(*pool, *child)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.find(k.Supervisor)
	if err != nil {
		return err
	}
	c := p.child(k.Child)
	if c == nil {
		return &supervisor.Problem{
			Code: supervisor.CodeChildNotFound, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s not found", k),
		}
	}
	do(p, c)
	return nil
}

// TerminateChild implements supervisor.Cluster.
func (f *Cluster) TerminateChild(_ context.Context, k supervisor.Key) error {
	return f.with(k, func(p *pool, c *child) {
		p.children = slices.DeleteFunc(p.children, func(o *child) bool { return o == c })
	})
}

// RestartChild implements supervisor.Cluster.
func (f *Cluster) RestartChild(_ context.Context, k supervisor.Key) error {
	return f.with(k, func(_ *pool, c *child) {
		f.made++
		c.inc = f.made
		c.restarts++
	})
}

// Supervisor implements supervisor.Cluster.
func (f *Cluster) Supervisor(_ context.Context, n supervisor.Name) (supervisor.Info, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.find(n)
	if err != nil {
		return supervisor.Info{}, err
	}
	i := p.spec.Shown()
	i.Name, i.Status, i.Reason, i.ChildCount = n, supervisor.StatusRunning, p.reason, len(p.children)
	if p.stopped {
		i.Status = supervisor.StatusStopped
	}
	i.ChildrenByNode = map[supervisor.NodeName]int{Node: len(p.children)}
	return i, nil
}

func (f *Cluster) info(n supervisor.Name, c *child) supervisor.ChildInfo {
	i, began := c.spec.Shown(), time.Time{}
	i.Supervisor, i.Status, i.Node, i.Incarnation, i.RestartCount, i.StartedAt =
		n, supervisor.StatusRunning, Node, c.inc, c.restarts, &began
	return i
}

// Children implements supervisor.Cluster.
func (f *Cluster) Children(_ context.Context, n supervisor.Name) (all []supervisor.ChildInfo, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.find(n)
	if err != nil {
		return nil, err
	}
	for _, c := range p.children {
		all = append(all, f.info(n, c))
	}
	return all, nil
}

// Child implements supervisor.Cluster.
func (f *Cluster) Child(_ context.Context, k supervisor.Key) (i supervisor.ChildInfo, err error) {
	err = f.with(k, func(_ *pool, c *child) { i = f.info(k.Supervisor, c) })
	return i, err
}

// CountChildren implements supervisor.Cluster.
func (f *Cluster) CountChildren(ctx context.Context, n supervisor.Name) (count supervisor.Counts, err error) {
	all, err := f.Children(ctx, n)
	for _, c := range all {
		count.Specs++
		count.Active++
		if c.Type == supervisor.TypeSupervisor {
			count.Supervisors++
		} else {
			count.Workers++
		}
	}
	return count, err
}

// Ref implements supervisor.Cluster.
func (f *Cluster) Ref(n supervisor.Name, id supervisor.ChildID) supervisor.Ref {
	return f.system.Ref(string(n), string(id))
}
