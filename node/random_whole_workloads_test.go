package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

var (
	versionCall = actor.DefineCall[struct{}, int]("whole.version")
	numberCast  = actor.DefineCast[int64]("whole.number")
	monitorCall = actor.DefineCall[actor.Ref, struct{}]("whole.monitor")

	// lastingChildren are in every version of treeSpec.
	lastingChildren = []sup.Key{{Supervisor: "app", Child: "web.1"}, {Supervisor: "app", Child: "web.2"}, {Supervisor: "app/group", Child: "b"}}
)

// brokenVersion is the version of treeSpec whose replicas fail to start.
const brokenVersion = -3

func webSpec(id sup.ChildID, version int) sup.ChildSpec {
	return sup.ChildSpec{ID: id, Behavior: "web", Args: sup.Args(version)}
}

func treeSpec(version int) sup.Spec {
	replicas := webSpec("web", version)
	replicas.Count = new(2 + version%3)
	keys := sup.Spec{Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: "account"}}
	group := sup.Spec{Strategy: sup.OneForAll, Children: []sup.ChildSpec{webSpec("a", version/2), webSpec("b", 0)}}
	return sup.Spec{Name: "app", Selector: sup.RoundRobin, Children: []sup.ChildSpec{
		{ID: "accounts", Supervisor: &keys}, {ID: "group", Supervisor: &group}, replicas,
	}}
}

// awaitEffect polls a condition.
func awaitEffect(ctx context.Context, what string, happened func() bool) error {
	for !happened() {
		if !poll.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// tree calls the children of the tree that the operator keeps changing.
func (w *whole) tree() workload {
	return workload{
		name: "calls",
		behaviors: func(*process) []actor.Behavior {
			web := actor.New("web", func(_ *actor.Context, version int) (int, error) {
				time.Sleep(rand.N(100 * time.Millisecond))
				if version == brokenVersion {
					return 0, errors.New("this version is broken")
				}
				return version, nil
			})
			actor.OnCall(web, versionCall, func(_ *actor.Context, version int, _ struct{}) (int, error) { return version, nil })
			return []actor.Behavior{web}
		},
		start: func() { w.mustApply(treeSpec(0)) },
		use: func(ctx context.Context, p *process) error {
			k := pick(w.randomCluster, lastingChildren...)
			return failureOnly(versionCall.Call(ctx, p.node.Load().Ref(k.Supervisor, k.Child), struct{}{}))
		},
		audit: func(ctx context.Context, n *Node) error {
			last := int(w.version.Add(1))
			if _, err := n.ApplyManifest(ctx, treeSpec(last)); err != nil {
				return err
			}
			for n := range w.leaseHolders() {
				got, err := versionCall.Call(ctx, n.Ref("app", "web.2"), struct{}{})
				if err != nil {
					return err
				}
				if got != last {
					w.fail("after the apply of version %d, %s reaches version %d", last, n.Name(), got)
				}
			}
			return nil
		},
	}
}

// casts checks that no cast is handled twice. Only a fault may lose one that was accepted (S62).
func (w *whole) casts() workload {
	var sent atomic.Int64
	var handled sync.Map
	return workload{
		name: "casts",
		behaviors: func(*process) []actor.Behavior {
			sink := actor.New("sink", func(*actor.Context, struct{}) (int, error) { return 0, nil })
			actor.OnCast(sink, numberCast, func(_ *actor.Context, _ int, number int64) error {
				if _, twice := handled.LoadOrStore(number, true); twice {
					w.fail("cast %d is handled twice", number)
				}
				return nil
			})
			return []actor.Behavior{sink}
		},
		start: func() {
			w.mustApply(sup.Spec{Name: "casts", Children: []sup.ChildSpec{{ID: "sink", Behavior: "sink"}}})
		},
		use: func(ctx context.Context, p *process) error {
			number, sink := sent.Add(1), p.node.Load().Ref("casts", "sink")
			if number%2 == 0 {
				ctx = WithIdempotencyKey(ctx, fmt.Sprint("cast", number))
				_ = numberCast.Cast(ctx, sink, number) // as if its answer were lost
			}
			// A cast does not wait for a child that is moving. It is refused, and can be sent again.
			if err := awaitEffect(ctx, "the sink", func() bool { return numberCast.Cast(ctx, sink, number) == nil }); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, w.ttl)
			defer cancel()
			return awaitEffect(ctx, "an accepted cast", func() bool { return holds(&handled, number) })
		},
	}
}

func holds(m *sync.Map, key any) bool {
	_, ok := m.Load(key)
	return ok
}

// withChild calls use while a new child runs.
func withChild(ctx context.Context, n *Node, use func(actor.Ref) error) error {
	k := sup.Key{Supervisor: pool, Child: sup.ChildID(fmt.Sprint("t", rand.Uint32()))}
	if _, err := n.StartChild(ctx, pool, webSpec(k.Child, 0)); err != nil {
		return err
	}
	return errors.Join(use(n.Ref(pool, k.Child)), n.TerminateChild(ctx, k))
}

// monitors runs a watcher on each node. It must learn of every exit that it monitors, and of the current
// incarnations of lastingChildren.
func (w *whole) monitors() workload {
	type sighting struct {
		by sup.NodeName
		of sup.Key
	}
	var seen sync.Map // from sighting to the running actor.Incarnation, which is 0 after a Down
	return workload{
		name: "monitors",
		behaviors: func(p *process) []actor.Behavior {
			watcher := actor.New("watcher", func(c *actor.Context, _ struct{}) (map[actor.Key]actor.Incarnation, error) {
				for _, k := range lastingChildren {
					c.Watch(c.Ref(string(k.Supervisor), string(k.Child)))
				}
				return map[actor.Key]actor.Incarnation{}, nil
			})
			see := func(up map[actor.Key]actor.Incarnation, k actor.Key, inc actor.Incarnation) error {
				if inc != 0 && up[k] != 0 {
					w.fail("%s got Up %d of %s without a Down of %d", p.name, inc, k, up[k])
				}
				up[k] = inc
				seen.Store(sighting{p.name, sup.KeyOf(k)}, inc)
				return nil
			}
			actor.OnCast(watcher, actor.Up, func(_ *actor.Context, up map[actor.Key]actor.Incarnation, r actor.Ref) error {
				return see(up, r.Key(), r.Incarnation())
			})
			actor.OnCast(watcher, actor.Down, func(_ *actor.Context, up map[actor.Key]actor.Incarnation, e actor.Exit) error {
				return see(up, e.Key, 0)
			})
			actor.OnCall(watcher, monitorCall, func(c *actor.Context, _ map[actor.Key]actor.Incarnation, r actor.Ref) (struct{}, error) {
				c.Monitor(r)
				return struct{}{}, nil
			})
			return []actor.Behavior{watcher}
		},
		start: func() {
			spec := sup.Spec{Name: "watchers"}
			for _, h := range w.hosts {
				spec.Children = append(spec.Children, sup.ChildSpec{ID: sup.ChildID(h.name), Behavior: "watcher", Selector: sup.OnNode(h.name)})
			}
			w.mustApply(spec)
		},
		use: func(ctx context.Context, p *process) error {
			n, exit := p.node.Load(), sighting{by: p.name}
			if err := withChild(ctx, n, func(child actor.Ref) error {
				exit.of = sup.KeyOf(child.Key())
				return failureOnly(monitorCall.Call(ctx, n.Ref("watchers", sup.ChildID(p.name)), child))
			}); err != nil {
				return err
			}
			return awaitEffect(ctx, "a Down", func() bool { return holds(&seen, exit) })
		},
		audit: func(ctx context.Context, n *Node) error {
			for _, k := range lastingChildren {
				info, err := n.Child(ctx, k)
				if err != nil || info.Status != sup.StatusRunning {
					return fmt.Errorf("%s is %s: %v", k, info.Status, err)
				}
				for _, h := range w.hosts {
					if inc, _ := seen.Load(sighting{h.name, k}); inc != actor.Incarnation(info.Incarnation) {
						return fmt.Errorf("%s believes that %s has incarnation %v, not %d", h.name, k, inc, info.Incarnation)
					}
				}
			}
			return nil
		},
	}
}

// names checks that a name resolves as soon as it is acknowledged.
func (w *whole) names() workload {
	return workload{name: "names", use: func(ctx context.Context, p *process) error {
		n, name := p.node.Load(), fmt.Sprint("name", rand.Uint32())
		child := n.Ref(pool, pick[sup.ChildID](w.randomCluster, "c0", "c1"))
		if err := n.PutName(ctx, name, child); err != nil {
			return err
		}
		got, err := n.Named(ctx, name)
		if hasCode(err, sup.CodeNameNotFound) || err == nil && got.Key() != child.Key() {
			w.fail("the name of %s resolves to %s: %v", child, got, err)
		}
		return errors.Join(err, n.DeleteName(ctx, name))
	}}
}

// events follows the events on each host, and resumes after its restarts. All must get the same ones without gaps.
func (w *whole) events() workload {
	var texts sync.Map // by ID
	last := map[sup.NodeName]*atomic.Uint64{}
	follow := func(p *process, n *Node) {
		err := n.Follow(p.alive, last[p.name].Load(), func(e sup.Event) error {
			text := fmt.Sprint(e.Index, e.Type, e.Supervisor, e.Child)
			other, _ := texts.LoadOrStore(e.ID, text)
			if before := last[p.name].Swap(e.ID); e.ID != before+1 || other != text {
				w.fail("%s got event %d %q after %d; another node got %q", p.name, e.ID, text, before, other)
			}
			return nil
		})
		if p.alive.Err() == nil && !n.life.IsClosing() {
			w.fail("Follow has ended on %s: %v", p.name, err)
		}
	}
	awaitNewest := func(ctx context.Context, n *Node, at sup.NodeName) error {
		newest, err := n.LastEvent(ctx)
		if err != nil {
			return err
		}
		return awaitEffect(ctx, fmt.Sprintf("event %d on %s", newest, at), func() bool { return last[at].Load() >= newest })
	}
	return workload{
		name: "events",
		start: func() {
			for _, h := range w.hosts {
				last[h.name] = new(atomic.Uint64)
			}
			for _, h := range w.hosts {
				w.tasks.Go(func() {
					for range poll.Every(w.ctx, 100*time.Millisecond) {
						if p := h.process.Load(); p.node.Load() != nil && w.stays(p) {
							follow(p, p.node.Load())
						}
					}
				})
			}
		},
		use: func(ctx context.Context, p *process) error { return awaitNewest(ctx, p.node.Load(), p.name) },
		audit: func(ctx context.Context, n *Node) (err error) {
			for _, h := range w.hosts {
				err = errors.Join(err, awaitNewest(ctx, n, h.name))
			}
			return err
		},
	}
}

// subscribers sometimes has more subscriptions on a node than a server admits waiting queries. Each must get the
// next event.
func (w *whole) subscribers() workload {
	return workload{name: "subscribers", use: func(ctx context.Context, p *process) error {
		n, count := p.node.Load(), 2
		if w.chance(0.2) {
			count = backend.MaxWatchers + 10
			w.note("%s", manySubscribers)
		}
		since, err := n.LastEvent(ctx)
		if err != nil {
			return err
		}
		errNotified, results := errors.New("notified"), make(chan error, count)
		for range count {
			go func() {
				results <- n.Follow(ctx, since, func(e sup.Event) error {
					if e.ID != since+1 {
						w.fail("a subscriber of %s got event %d after %d", p.name, e.ID, since)
					}
					return errNotified
				})
			}()
		}
		time.Sleep(100 * time.Millisecond) // so that they wait
		err = withChild(ctx, n, func(actor.Ref) error { return nil })
		for range count {
			if result := <-results; result != errNotified {
				err = result
			}
		}
		return err
	}}
}

// staleReads checks that a stale read reaches the index of an earlier linearizable one.
func (w *whole) staleReads() workload {
	return workload{name: "stale reads", use: func(ctx context.Context, p *process) error {
		n := p.node.Load()
		current, err := n.read(ctx, backend.Query{Kind: backend.QueryNodes})
		if err != nil {
			return err
		}
		lags := awaitEffect(ctx, "a current answer", func() bool {
			var stale backend.Answer
			stale, err = n.read(ctx, backend.Query{Kind: backend.QueryNodes, Stale: true})
			return err != nil || stale.Index >= current.Index
		})
		return errors.Join(err, lags)
	}}
}
