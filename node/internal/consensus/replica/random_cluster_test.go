package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtual"
)

const randomElectionTimeout = 500 * time.Millisecond

// randomCluster runs replicas in a synctest bubble. Only the sockets and the log database are replaced.
type randomCluster struct {
	profile
	*checker
	mutant  mutant
	dir     string
	net     *virtual.Network
	servers []*randomServer
	tasks   sync.WaitGroup
	calm    atomic.Bool             // no message or write suffers a fault
	voting  chan ballot             // signaled when a request for a vote arrives
	freezes atomic.Int64            // the calls of FreezeLog
	serial  atomic.Int64            // distinguishes proposals and directories
	hung    atomic.Pointer[process] // exchanges no messages and keeps its connections open, until it crashes

	mu      sync.Mutex // guards the fields below
	rand    *rand.Rand
	links   map[[2]raft.ServerID]linkState
	rewired chan struct{} // closed when links changes
}

// randomServer is the part of a server that outlives its processes.
type randomServer struct {
	id      raft.ServerID
	dir     string
	disk    *virtual.Disk
	down    bool                    // crashed, and no start has been requested since
	hangs   atomic.Bool             // writes take a minute
	slow    atomic.Int64            // the least duration of a write, even in calm periods
	running atomic.Pointer[process] // nil until Raft has started
}

// process is one run of a server.
type process struct {
	*Replica
	ctx          context.Context // done after the crash
	crash        context.CancelFunc
	disk         *virtual.Disk
	host         *virtual.Process
	snapshotting atomic.Bool
	freezing     atomic.Bool
	audited      uint64 // index; guarded by checker.mu
}

func newRandomCluster(dir string, seed uint64, p profile, m mutant) *randomCluster {
	c := &randomCluster{
		profile: p, checker: newChecker(m), mutant: m, dir: dir, net: virtual.NewNetwork(),
		voting: make(chan ballot), rand: rand.New(rand.NewPCG(seed, 0)), rewired: make(chan struct{}),
	}
	c.net.Latency = func(string, string) time.Duration { return p.latency + time.Millisecond + c.upTo(4*time.Millisecond) }
	c.calm.Store(true)
	var voters raft.Configuration
	for i := range p.size {
		id := raft.ServerID(fmt.Sprint("n", i+1))
		s := &randomServer{id: id, dir: filepath.Join(dir, string(id))}
		s.disk = virtual.NewDisk(func() time.Duration { return c.writeDelay(s) })
		c.servers = append(c.servers, s)
		voters.Servers = append(voters.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	for _, s := range c.servers {
		c.start(s, &voters)
	}
	return c
}

// start runs a server in the background until it crashes.
func (c *randomCluster) start(s *randomServer, bootstrap *raft.Configuration) {
	c.note(s.id, "START")
	s.down = false
	p := &process{disk: s.disk, host: c.net.Start(string(s.id))}
	p.ctx, p.crash = context.WithCancel(context.Background())
	dir := s.dir
	c.tasks.Go(func() {
		if err := c.serve(s, p, dir, bootstrap); err != nil {
			c.fail(serverFailed, "%s cannot start: %v", s.id, err)
		}
	})
}

func (c *randomCluster) serve(s *randomServer, p *process, dir string, bootstrap *raft.Configuration) error {
	defer os.RemoveAll(dir)
	port, err := rpc.Open(rpc.Config{Node: sup.NodeName(s.id), Listener: p.host, Dial: p.host.Dial, Insecure: true})
	if err != nil {
		return err
	}
	defer port.Close()
	fatal := func(err error) {
		if p.ctx.Err() == nil {
			c.fail(serverFailed, "%s: %v", s.id, err)
		}
	}
	p.Replica, err = Open(dir, c.logger(s.id, fatal), fatal, nil, func(file store.Log) store.Log {
		return &checkedLog{Log: p.disk.Replace(file), c: c, p: p}
	})
	if err != nil {
		return err
	}
	p.mutant = c.mutant
	timeout := randomElectionTimeout
	if c.chance(c.shortTimeouts) {
		timeout /= 6
	}
	err = p.Start(Options{
		Port: port, Timeout: timeout, Bootstrap: bootstrap,
		Created: func() error { return nil }, OnCommit: func(time.Duration, int, error) {},
		wrap: func(inner transport) transport { return randomLink{inner, c, p} },
		Peers: rpc.Peers[raft.ServerAddress]{
			Own:   raft.ServerAddress(s.id),
			Where: func(a raft.ServerAddress) []string { return []string{string(a)} },
			Known: func(raft.ServerAddress) bool { return true },
		},
	})
	if err != nil {
		return err
	}
	s.running.Store(p)
	var tasks sync.WaitGroup
	tasks.Go(func() { p.Run(p.ctx) })
	c.lead(p)
	if !p.Stop() {
		c.fail(serverFailed, "%s did not shut down", s.id)
	}
	tasks.Wait()
	return nil
}

// lead proposes entries and asks voters for their terms whenever p is the leader, until it crashes.
func (c *randomCluster) lead(p *process) {
	for leading := false; ; {
		var next <-chan time.Time
		if leading {
			next = time.After(c.upTo(2 * max(c.writeGap, 3*c.slowestDisk())))
		}
		select {
		case <-p.ctx.Done():
			return
		case leading = <-p.LeaderCh():
		case <-next:
			c.tasks.Go(func() { c.write(p.ctx, p) })
			if voter := pick(c, p.VoterIDs()); voter != p.id && c.chance(0.5) {
				c.tasks.Go(func() { p.Term(p.ctx.Done(), voter) })
			}
		}
	}
}

// write proposes a unique entry, and returns its index once it is acknowledged, or 0.
func (c *randomCluster) write(ctx context.Context, p *process) uint64 {
	data, err := fsm.Encode(fsm.Entry{Wall: c.serial.Add(1), Commands: []fsm.Command{{Tick: &fsm.Tick{}}}}, format.Version)
	if err != nil {
		panic(err)
	}
	proposed := p.Propose(data)
	applied, err := proposed.Wait(ctx)
	if err != nil || p.ctx.Err() != nil {
		return 0
	}
	term := proposed.(*proposal).future.Response().(*unapplied).term
	c.acknowledge(p, raft.Log{Index: applied.Index, Term: term, Data: data})
	return applied.Index
}

// crash ends a running server at once. The process shuts down on its own copy of the data.
func (c *randomCluster) crash(s *randomServer) {
	synctest.Wait()
	p := s.running.Swap(nil)
	if p == nil {
		return
	}
	c.note(s.id, "CRASH")
	copied := filepath.Join(c.dir, fmt.Sprint(s.id, "-", c.serial.Add(1)))
	if err := os.CopyFS(filepath.Join(copied, "snapshots"), os.DirFS(filepath.Join(s.dir, "snapshots"))); err != nil {
		panic(err)
	}
	p.crash()
	p.host.Kill()
	c.hung.CompareAndSwap(p, nil)
	s.dir, s.disk, s.down = copied, s.disk.Crash(), true
}

// stop ends all processes, including those that are still starting.
func (c *randomCluster) stop() {
	for range 2 {
		for _, s := range c.servers {
			c.crash(s)
		}
		time.Sleep(time.Minute)
	}
	c.tasks.Wait()
}

func (c *randomCluster) server(id raft.ServerID) *randomServer { return c.servers[id[1]-'1'] }

// process returns nil unless the server is running.
func (c *randomCluster) process(id raft.ServerID) *process { return c.server(id).running.Load() }

// isHung reports whether a server has hung in the middle of a transfer.
func (c *randomCluster) isHung(id raft.ServerID) bool {
	p := c.hung.Load()
	return p != nil && p.id == id
}

// slowestDisk returns the duration of a write to the slowest of the disks that stay slow.
func (c *randomCluster) slowestDisk() (write time.Duration) {
	for _, s := range c.servers {
		write = max(write, time.Duration(s.slow.Load()))
	}
	return write
}

// leader returns the running leader with the highest term, or nil.
func (c *randomCluster) leader() (leader *process) {
	for _, s := range c.servers {
		p := s.running.Load()
		if p != nil && !c.isHung(p.id) && p.Raft.State() == raft.Leader && (leader == nil || p.Raft.CurrentTerm() > leader.Raft.CurrentTerm()) {
			leader = p
		}
	}
	return leader
}

func (c *randomCluster) fraction() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rand.Float64()
}

func (c *randomCluster) chance(p float64) bool { return c.fraction() < p }

func (c *randomCluster) upTo(limit time.Duration) time.Duration {
	return time.Duration(c.fraction() * float64(limit))
}

func pick[T any](c *randomCluster, from []T) T { return from[int(c.fraction()*float64(len(from)))] }
