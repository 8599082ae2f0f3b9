package locator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/consensus/wakeup"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

var worker = actor.RefTo("pool", "w").Key()

// follower is a server whose replica learns of commits only in catchUp.
type follower struct {
	Node
	t         *testing.T
	replica   *replica.Replica
	changes   wakeup.Children
	leader    *fsm.State
	unapplied []*raft.Log
	placement fsm.Placement
	slow      bool // queries to the leader get no answer
}

func newFollower(t *testing.T) (*follower, *Locator) {
	f := &follower{t: t, leader: fsm.New()}
	f.replica = &replica.Replica{FSM: fsm.Options{ShareSpecs: true}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) })}
	f.commit(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}})
	host := fsm.Register{Node: "n2", ID: "2", Addr: "n2:1", Behaviors: []string{"worker"}, Level: format.Version}
	f.placement = fsm.Placement{Key: sup.KeyOf(worker), Node: "n2", Session: f.commit(fsm.Command{Register: &host}).Session}
	l := New(f, peers.NewBook(nil, nil), &f.changes, lifetime.New("n1", nil))
	t.Cleanup(l.Close)
	return f, l
}

func (f *follower) commit(c fsm.Command, placements ...fsm.Placement) fsm.Result {
	e, index := fsm.Entry{Commands: []fsm.Command{c}, Placements: placements}, f.leader.Index()+1
	data, err := fsm.Encode(e, format.Version)
	if err != nil {
		f.t.Fatal(err)
	}
	f.unapplied = append(f.unapplied, &raft.Log{Index: index, Data: data})
	return f.leader.Apply(index, e).Results[0]
}

func (f *follower) catchUp() {
	f.replica.FSM.ApplyBatch(f.unapplied)
	f.unapplied = nil
	f.changes.Wake([]sup.Key{sup.KeyOf(worker)})
}

func (f *follower) child() *fsm.Child { return f.leader.Child(f.placement.Key) }

func (f *follower) start() {
	spec := sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "w", Behavior: "worker"}}}
	f.commit(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}, f.placement)
}

func (f *follower) run() {
	f.commit(fsm.Command{Report: &fsm.Report{Key: f.child().Key, Inc: f.child().Inc, Kind: fsm.ReportRunning}})
}

func (f *follower) passivate() {
	f.commit(fsm.Command{Passivate: &fsm.Passivate{Key: f.child().Key, Inc: f.child().Inc}})
}

func (f *follower) exit() {
	f.commit(fsm.Command{Report: &fsm.Report{Key: f.child().Key, Inc: f.child().Inc, Kind: fsm.ReportEnded}})
}

func (f *follower) Replica() *replica.Replica { return f.replica }
func (f *follower) IsLeader() bool            { return false }
func (f *follower) StateRevision() uint64     { return f.replica.FSM.Index() + 1 }

func (f *follower) ReadPlace(ctx context.Context, k sup.Key, _ bool) (Place, uint64, error) {
	if f.slow {
		<-ctx.Done()
		return Place{}, 0, ctx.Err()
	}
	p, err := Lookup(f.leader, k)
	return p, f.leader.Index(), err
}

func (f *follower) Activate(_ context.Context, k sup.Key) (uint64, error) {
	f.commit(fsm.Command{Activate: &fsm.Activate{Key: k}}, f.placement)
	f.run()
	return f.leader.Index(), nil
}

// mustFind checks that the locator finds and remembers the leader's incarnation of the worker.
func (f *follower) mustFind(l *Locator) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	at, found, err := l.Find(ctx, worker, 0, nil)
	if known, _ := l.Known(worker); !found || at != known || uint64(at.Incarnation) != f.child().Inc.Token() {
		f.t.Errorf("Find = %+v, %v; Known = %+v; want incarnation %d", at, err, known, f.child().Inc.Token())
	}
}

// replicaLags are keyed by the worker's state in the replica. The leader is further ahead.
var replicaLags = map[string]func(*follower){
	"missing":     func(f *follower) { f.catchUp(); f.start(); f.run() },
	"starting":    func(f *follower) { f.start(); f.catchUp(); f.run() },
	"passivating": func(f *follower) { f.start(); f.run(); f.passivate(); f.catchUp(); f.exit() },
	"passive":     func(f *follower) { f.start(); f.run(); f.passivate(); f.exit(); f.catchUp() },
}

func TestFollowerDoesNotWaitForItsReplica(t *testing.T) {
	for name, lag := range replicaLags {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, l := newFollower(t)
				lag(f)
				version := l.Version()
				f.mustFind(l)
				if l.Version() == version {
					t.Error("the location changed, but the version did not")
				}
				time.Sleep(2 * cacheTTL)
				if _, ok := l.Known(worker); !ok {
					t.Error("the older replica overrides the cache")
				}

				f.passivate()
				f.catchUp()
				if at, ok := l.Known(worker); ok {
					t.Errorf("the cache overrides a newer replica: %+v", at)
				}
			})
		})
	}
}

func TestFollowerUsesReplicaIfLeaderIsSlow(t *testing.T) {
	for _, name := range []string{"starting", "passive"} {
		synctest.Test(t, func(t *testing.T) {
			f, l := newFollower(t)
			replicaLags[name](f)
			f.slow = true
			found := make(chan struct{})
			go func() { f.mustFind(l); close(found) }()
			synctest.Wait()
			began := time.Now()
			f.catchUp()
			if <-found; time.Since(began) > 0 {
				t.Errorf("%s: found after %s", name, time.Since(began))
			}
		})
	}
}

func TestLocalStartDoesNotWaitForLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, l := newFollower(t)
		replicaLags["starting"](f)
		f.slow = true
		woken, began := make(chan struct{}), time.Now()
		close(woken)
		for range 2 * maxRefreshes {
			if _, found, err := l.Find(t.Context(), worker, 0, woken); found || err != nil || time.Since(began) > 0 {
				t.Fatalf("Find = %t, %v after %s", found, err, time.Since(began))
			}
		}
		if n := l.refreshing.Load(); n != maxRefreshes {
			t.Errorf("%d queries are pending, want %d", n, maxRefreshes)
		}
	})
}

func TestFollowerReportsMissingChild(t *testing.T) {
	_, l := newFollower(t)
	if _, _, err := l.Find(t.Context(), worker, 0, nil); !errors.Is(err, actor.ErrGone) {
		t.Errorf("got %v, want ErrGone", err)
	}
}
