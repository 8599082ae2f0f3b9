package leader

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// fakeLog commits entries in memory after a delay.
type fakeLog struct {
	delay time.Duration
	mu    sync.RWMutex // guards the fields below
	st    *fsm.State
	queue []*fakeFuture
	held  []*fakeFuture // while it hangs
	hangs bool
	lost  bool
	count int
	busy  chan struct{} // closed when the current apply finishes; nil if idle
	views atomic.Int64  // calls of View, one per turn of the driver's loop
	turn  atomic.Int64  // how long View takes, in ns
}

type fakeFuture struct {
	entry   fsm.Entry
	done    chan struct{}
	applied fsm.Applied
	err     error
}

func newFakeLog(delay time.Duration) *fakeLog {
	l := &fakeLog{delay: delay, st: fsm.New()}
	l.st.Apply(1, fsm.Entry{Commands: []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: settings, Version: format.Version}}, {Establish: &fsm.Establish{Term: 1, Leader: "n1"}},
	}})
	return l
}

func (l *fakeLog) View(f func(*fsm.State)) {
	l.views.Add(1)
	time.Sleep(time.Duration(l.turn.Load()))
	l.idle()
	l.mu.RLock()
	defer l.mu.RUnlock()
	f(l.st)
}

// idle waits until nothing is being applied.
func (l *fakeLog) idle() {
	l.mu.RLock()
	busy := l.busy
	l.mu.RUnlock()
	if busy != nil {
		<-busy
	}
}

// apply simulates an apply that takes d.
func (l *fakeLog) apply(d time.Duration) {
	busy := make(chan struct{})
	l.mu.Lock()
	l.busy = busy
	l.mu.Unlock()
	time.Sleep(d)
	l.mu.Lock()
	l.busy = nil
	l.mu.Unlock()
	close(busy)
}

func (l *fakeLog) Propose(b []byte) Future {
	e, err := fsm.Decode(b)
	f := &fakeFuture{entry: e, done: make(chan struct{}), err: err}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	if l.hangs {
		l.held = append(l.held, f)
	} else {
		l.queue = append(l.queue, f)
		time.AfterFunc(l.delay, l.commit)
	}
	return f
}

func (l *fakeLog) commit() {
	l.idle()
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.queue[0]
	l.queue = l.queue[1:]
	if l.lost {
		f.err = errLost
	} else {
		f.applied = l.st.Apply(l.st.Index()+1, f.entry)
	}
	close(f.done)
}

func (f *fakeFuture) Wait(ctx context.Context) (fsm.Applied, error) {
	select {
	case <-f.done:
		return f.applied, f.err
	case <-ctx.Done():
		return fsm.Applied{}, ctx.Err()
	}
}

// fakeConn is an agent's stream in memory.
type fakeConn struct {
	toLeader chan lease.FromAgent
	toAgent  chan lease.ToAgent
	once     sync.Once
	closed   chan struct{}
	peer     sup.NodeName
}

func newFakeConn() *fakeConn {
	return &fakeConn{toLeader: make(chan lease.FromAgent), toAgent: make(chan lease.ToAgent), closed: make(chan struct{})}
}

func (c *fakeConn) Recv() (lease.FromAgent, error) {
	select {
	case f := <-c.toLeader:
		return f, nil
	case <-c.closed:
		return lease.FromAgent{}, errors.New("closed")
	}
}

func (c *fakeConn) Send(f lease.ToAgent) error {
	select {
	case c.toAgent <- f:
		return nil
	case <-c.closed:
		return errors.New("closed")
	}
}

func (c *fakeConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return nil
}

func (c *fakeConn) Peer() sup.NodeName { return c.peer }

func (c *fakeConn) say(f lease.FromAgent) {
	select {
	case c.toLeader <- f:
	case <-c.closed:
	}
}

// fakeAgent registers, renews periodically and executes orders immediately, until its stream ends.
type fakeAgent struct {
	name    sup.NodeName
	conn    *fakeConn
	session sup.Session
	grants  atomic.Int64
	acks    atomic.Int64
}

func (a *fakeAgent) run() {
	go a.conn.say(lease.FromAgent{Hello: &lease.Hello{Node: a.name, ID: string(a.name), Session: a.session, Settings: settings}})
	renew := time.NewTicker(time.Duration(settings.HeartbeatInterval))
	defer renew.Stop()
	seq := uint64(0)
	ask := func() {
		seq++
		a.conn.say(lease.FromAgent{Renew: &lease.Renew{Session: a.session, Seq: seq, Left: punctual}})
	}
	for {
		select {
		case <-a.conn.closed:
			return
		case <-renew.C:
			if !a.session.IsZero() {
				ask()
			}
		case f := <-a.conn.toAgent:
			if f.Welcome != nil && !a.session.IsZero() {
				ask()
			}
			if w := f.Welcome; w != nil && (w.Current != a.session || a.session.IsZero()) {
				a.conn.say(lease.FromAgent{Register: &fsm.Register{Node: a.name, ID: string(a.name), Replaces: w.Current, Nonce: 5, Addr: "127.0.0.1:1", Behaviors: []string{"job"}, Level: format.Version}})
			}
			if r := f.Registered; r != nil {
				a.session = r.Session
				ask()
			}
			if f.Grant != nil {
				a.grants.Add(1)
			}
			a.acks.Add(int64(len(f.Acks)))
			for _, s := range f.Spawns {
				a.conn.say(lease.FromAgent{Reports: []fsm.Report{{Key: s.Key, Inc: s.Inc, Kind: fsm.ReportRunning}}})
			}
			for _, s := range f.Stops {
				a.conn.say(lease.FromAgent{Reports: []fsm.Report{{Key: s.Key, Inc: s.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}}})
			}
		}
	}
}

// driverRig is a running driver with its log.
type driverRig struct {
	*Driver
	t       *testing.T
	log     *fakeLog
	tasks   sync.WaitGroup
	stop    context.CancelFunc
	ended   chan error
	refuse  map[string]chan struct{} // by address: closed when it refuses
	probing int
	mu      sync.Mutex // guards probing
}

func begin(t *testing.T, delay time.Duration, agents ...sup.NodeName) *driverRig {
	return beginWith(t, delay, soleVoter{afterRead: func() {}}, agents...)
}

func beginWith(t *testing.T, delay time.Duration, voters Voters, agents ...sup.NodeName) *driverRig {
	r := &driverRig{t: t, log: newFakeLog(delay), ended: make(chan error, 1), refuse: map[string]chan struct{}{"127.0.0.1:1": make(chan struct{})}}
	r.Driver = NewDriver(Options{
		Machine: Config{Name: "n1", Term: 1}, Clock: clock.NewTimed(), Wall: func() int64 { return time.Now().UnixNano() },
		View: r.log.View, Propose: r.log.Propose, Voters: voters, Logger: hclog.NewNullLogger(),
		Probe: func(ctx context.Context, addr string) (bool, *sup.Crash) {
			r.mu.Lock()
			r.probing++
			r.mu.Unlock()
			defer func() {
				r.mu.Lock()
				r.probing--
				r.mu.Unlock()
			}()
			select {
			case <-r.refuse[addr]:
				return true, nil
			case <-ctx.Done():
				return false, nil
			}
		},
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.tasks.Go(func() { r.ended <- r.Run(ctx) })
	for _, n := range agents {
		r.agent(n)
	}
	return r
}

func (r *driverRig) agent(n sup.NodeName) *fakeAgent {
	a := &fakeAgent{name: n, conn: newFakeConn()}
	r.tasks.Go(a.run)
	r.tasks.Go(func() { r.ServeSync(a.conn) })
	return a
}

// over stops the driver and waits for its goroutines.
func (r *driverRig) over() error {
	r.stop()
	err := <-r.ended
	r.tasks.Wait()
	return err
}

func request(key string, c fsm.Command) fsm.Command {
	c.Request = &fsm.Request{Key: key, Hash: []byte(key)}
	return c
}

func (r *driverRig) ask(key string, c fsm.Command) fsm.Result {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	defer cancel()
	res, err := r.Ask(ctx, request(key, c))
	if err != nil {
		r.t.Fatalf("ask %s: %v", key, err)
	}
	return res
}

func (r *driverRig) phase(k sup.Key) (p fsm.Phase, n sup.NodeName) {
	r.log.View(func(s *fsm.State) {
		if c := s.Child(k); c != nil {
			p, n = c.Phase, c.Node
		}
	})
	return p, n
}
