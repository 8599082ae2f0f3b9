package leader

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/clock"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// toyLog commits entries in memory after a delay.
type toyLog struct {
	delay time.Duration
	mu    sync.RWMutex // guards what follows
	st    *fsm.State
	queue []*toyFuture
	held  []*toyFuture // while it hangs
	hangs bool
	lost  bool
	count int
	term  uint64        // in which entries are taken
	known int           // how many of queue are committed
	busy  chan struct{} // closed when what is being applied is; nil = nothing is
}

type toyFuture struct {
	entry   fsm.Entry
	known   chan struct{} // closed when it is committed, in term
	term    uint64
	done    chan struct{}
	applied fsm.Applied
	err     error
}

func newToyLog(delay time.Duration) *toyLog {
	l := &toyLog{delay: delay, st: fsm.New(), term: 1}
	l.st.Apply(1, fsm.Entry{Commands: []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: settings, Version: format.Version}}, {Establish: &fsm.Establish{Term: 1, Leader: "n1"}},
	}})
	return l
}

func (l *toyLog) View(f func(*fsm.State)) {
	l.idle()
	l.mu.RLock()
	defer l.mu.RUnlock()
	f(l.st)
}

// idle waits until nothing is being applied.
func (l *toyLog) idle() {
	l.mu.RLock()
	busy := l.busy
	l.mu.RUnlock()
	if busy != nil {
		<-busy
	}
}

// apply has an entry applied for d.
func (l *toyLog) apply(d time.Duration) {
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

func (l *toyLog) Propose(b []byte) Future {
	e, err := fsm.Decode(b)
	f := &toyFuture{entry: e, known: make(chan struct{}), done: make(chan struct{}), err: err}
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

func (l *toyLog) commit() {
	l.mu.Lock()
	if !l.lost {
		f := l.queue[l.known]
		f.term = l.term
		close(f.known)
	}
	l.known++
	l.mu.Unlock()
	l.idle()
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.queue[0]
	l.queue = l.queue[1:]
	l.known--
	if l.lost {
		f.err = errLost
	} else {
		f.applied = l.st.Apply(l.st.Index()+1, f.entry)
	}
	close(f.done)
}

func (f *toyFuture) Committed(ctx context.Context) (uint64, error) {
	select {
	case <-f.known:
		return f.term, nil
	case <-f.done:
		return f.term, f.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (f *toyFuture) Wait(ctx context.Context) (fsm.Applied, error) {
	select {
	case <-f.done:
		return f.applied, f.err
	case <-ctx.Done():
		return fsm.Applied{}, ctx.Err()
	}
}

// toyConn is an agent's stream in memory.
type toyConn struct {
	toLeader chan lease.FromAgent
	toAgent  chan lease.ToAgent
	once     sync.Once
	closed   chan struct{}
	peer     sup.NodeName
}

func newToyConn() *toyConn {
	return &toyConn{toLeader: make(chan lease.FromAgent), toAgent: make(chan lease.ToAgent), closed: make(chan struct{})}
}

func (c *toyConn) Recv() (lease.FromAgent, error) {
	select {
	case f := <-c.toLeader:
		return f, nil
	case <-c.closed:
		return lease.FromAgent{}, errors.New("closed")
	}
}

func (c *toyConn) Send(f lease.ToAgent) error {
	select {
	case c.toAgent <- f:
		return nil
	case <-c.closed:
		return errors.New("closed")
	}
}

func (c *toyConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return nil
}

func (c *toyConn) Peer() sup.NodeName { return c.peer }

func (c *toyConn) say(f lease.FromAgent) {
	select {
	case c.toLeader <- f:
	case <-c.closed:
	}
}

// toyAgent registers, renews every H and does what it is told at once, until its stream ends.
type toyAgent struct {
	name    sup.NodeName
	conn    *toyConn
	session sup.Session
	grants  atomic.Int64
}

func (a *toyAgent) run() {
	go a.conn.say(lease.FromAgent{Hello: &lease.Hello{Node: a.name, ID: string(a.name), Session: a.session, Settings: settings}})
	renew := time.NewTicker(time.Duration(settings.HeartbeatInterval))
	defer renew.Stop()
	seq := uint64(0)
	ask := func() {
		seq++
		a.conn.say(lease.FromAgent{Renew: &lease.Renew{Session: a.session, Seq: seq, Left: 2 * second}})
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
			for _, s := range f.Spawns {
				a.conn.say(lease.FromAgent{Reports: []fsm.Report{{Key: s.Key, Inc: s.Inc, Kind: fsm.ReportRunning}}})
			}
			for _, s := range f.Stops {
				a.conn.say(lease.FromAgent{Reports: []fsm.Report{{Key: s.Key, Inc: s.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}}})
			}
		}
	}
}

// reign is a running driver with its log.
type reign struct {
	*Driver
	t       *testing.T
	log     *toyLog
	tasks   sync.WaitGroup
	stop    context.CancelFunc
	ended   chan error
	refuse  map[string]chan struct{} // by address: closed when it refuses
	probing int
	mu      sync.Mutex // guards probing
}

func begin(t *testing.T, delay time.Duration, agents ...sup.NodeName) *reign {
	r := &reign{t: t, log: newToyLog(delay), ended: make(chan error, 1), refuse: map[string]chan struct{}{"127.0.0.1:1": make(chan struct{})}}
	r.Driver = NewDriver(Options{
		Machine: Config{Name: "n1", Term: 1}, Clock: clock.NewTimed(), Wall: func() int64 { return time.Now().UnixNano() },
		View: r.log.View, Propose: r.log.Propose, Logger: hclog.NewNullLogger(),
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

func (r *reign) agent(n sup.NodeName) *toyAgent {
	a := &toyAgent{name: n, conn: newToyConn()}
	r.tasks.Go(a.run)
	r.tasks.Go(func() { r.ServeSync(a.conn) })
	return a
}

// over ends the reign and waits for all of it.
func (r *reign) over() error {
	r.stop()
	err := <-r.ended
	r.tasks.Wait()
	return err
}

func request(key string, c fsm.Command) fsm.Command {
	c.Request = &fsm.Request{Key: key, Hash: []byte(key)}
	return c
}

func (r *reign) ask(key string, c fsm.Command) fsm.Result {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	res, err := r.Ask(ctx, request(key, c))
	if err != nil {
		r.t.Fatalf("ask %s: %v", key, err)
	}
	return res
}

func (r *reign) phase(k sup.Key) (p fsm.Phase, n sup.NodeName) {
	r.log.View(func(s *fsm.State) {
		if c := s.Child(k); c != nil {
			p, n = c.Phase, c.Node
		}
	})
	return p, n
}
