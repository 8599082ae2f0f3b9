package actors

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// argument makes the program a node.
const argument = "actors-node"

// requestTimeout bounds one request of the driver.
const requestTimeout = 2 * time.Minute

// request is a message from the driver. At most one field is set.
type request struct {
	Start                     *Pool        `json:",omitempty"`
	Apply                     *Pool        `json:",omitempty"` // changes every child
	Stop                      sup.Name     `json:",omitempty"`
	Load                      *load        `json:",omitempty"`
	Crash                     *sup.Key     `json:",omitempty"`
	Touch                     *Pool        `json:",omitempty"`
	Lease, Heap               bool         `json:",omitempty"`
	Traffic                   *Traffic     `json:",omitempty"`
	Checkpoints               *Checkpoints `json:",omitempty"`
	StartProfile, StopProfile string       `json:",omitempty"`
	// Listen starts a TCP echo server.
	Listen bool `json:",omitempty"`
	// Subscribe makes all agents of the process follow the events.
	Subscribe bool         `json:",omitempty"`
	Compute   *Computation `json:",omitempty"`
}

// Pool is a supervisor whose children are w0, w1, …, with slots from First on.
type Pool struct {
	Name     sup.Name
	First, N int
	Pin      sup.NodeName // the children's node; empty: round_robin
	Local    bool         // local_first
	Together bool         // stop_order: together
	OnAgents bool         // one replica set on the agents, without timestamps
}

// load describes concurrent StartChild callers.
type load struct {
	Pool
	Callers int
}

// answer is one line to the driver.
type answer struct {
	Ready         bool            // the first line
	Took          []time.Duration `json:",omitempty"`
	For           time.Duration
	Leader        sup.NodeName
	Lease         *Lease         `json:",omitempty"`
	TrafficResult *TrafficResult `json:",omitempty"`
	Addr          string         // of the echo server
	Starts        int            // see AgentStarts
	Heard         int            // see FewestHeard
	Heap          uint64         // bytes in use after a garbage collection
	Error         string
}

// Lease summarizes the leases of a process since it started.
type Lease struct {
	Lapses int
	Margin time.Duration // the shortest time left at a renewal
	Term   uint64        // of the leader that the node knows
}

// IsNode reports whether this process was started to be a node.
func IsNode() bool { return len(os.Args) > 2 && os.Args[1] == argument }

// firstPort is the RPC port of a server, or of the first agent of a process.
const firstPort = 7946

// options is the command-line argument of a node process.
type options struct {
	Config
	Network string // the first three bytes of every address
	Index   int
	Agents  int // 0 for a server
}

func (o options) nodeConfig(name string) (node.Config, error) {
	log, err := os.OpenFile(filepath.Join(o.Dir, string(nodeName(o.Index))+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	cfg := node.Config{
		Name: sup.NodeName(name), DataDir: filepath.Join(o.Dir, name), HeartbeatInterval: o.Lease.H, LeaseTTL: o.Lease.TTL,
		FastFailover: o.fastFailover(), ShutdownTimeout: time.Minute, Behaviors: actor.NewRegistry(),
		Servers: o.servers(), RPC: node.RPCConfig{TLS: o.tlsFiles(name)},
		Logger: hclog.New(&hclog.LoggerOptions{Name: name, Output: log, Level: hclog.Info}),
	}
	return cfg, err
}

func (o options) servers() (all []node.Server) {
	for i := range Servers {
		all = append(all, node.Server{Name: nodeName(i), Addr: fmt.Sprintf("%s.%d:%d", o.Network, i+1, firstPort)})
	}
	return all
}

func (o options) fastFailover() string {
	if o.NoFastFailover {
		return "off"
	}
	return "loopback"
}

// Main runs a node process until stdin is closed. A server leaves the cluster on SIGTERM.
func Main() error {
	var o options
	if err := json.Unmarshal([]byte(os.Args[2]), &o); err != nil {
		return err
	}
	if o.Agents > 0 {
		return runAgents(o)
	}
	stamps, err := openTimestamps(filepath.Join(o.Dir, "timestamps"), o.Slots)
	if err != nil {
		return err
	}
	cfg, err := o.nodeConfig(string(nodeName(o.Index)))
	if err != nil {
		return err
	}
	cfg.RPC.Listen = cfg.Servers[o.Index].Addr
	cfg.Behaviors.Register(behavior(stamps, o.Index))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	p := &process{node: n, nodes: []*node.Node{n}}
	served := make(chan error, 1)
	go func() { served <- p.serve() }()
	select {
	case <-ctx.Done():
		return n.Leave(context.Background())
	case <-n.Done():
		return n.Err()
	case err := <-served:
		return errors.Join(err, n.Close())
	}
}

func nodeName(i int) sup.NodeName { return sup.NodeName(fmt.Sprintf("n%d", i+1)) }

type process struct {
	nodes   []*node.Node
	node    *node.Node // the one that handles requests
	profile *os.File
	heard   []atomic.Int64 // for each node that has subscribed, the starts of children that it was told of
}

func (p *process) serve() error {
	for _, n := range p.nodes {
		for !n.Ready().Ready {
			time.Sleep(5 * time.Millisecond)
		}
	}
	out := json.NewEncoder(os.Stdout)
	if err := out.Encode(answer{Ready: true}); err != nil {
		return err
	}
	in := json.NewDecoder(os.Stdin)
	for {
		var r request
		if err := in.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		a, err := p.do(ctx, r)
		cancel()
		a.Starts, a.Heard = int(agentStarts.Load()), p.fewestHeard()
		if a.Leader = p.node.Status().Leader; err != nil {
			a.Error = err.Error()
		}
		if err := out.Encode(a); err != nil {
			return err
		}
	}
}

func (p *process) do(ctx context.Context, r request) (a answer, err error) {
	began := time.Now()
	switch {
	case r.Start != nil:
		_, err = backend.Of(p.node).Do(ctx, fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: r.Start.spec(r.Start.N), Home: p.node.Name()}}, "")
		a.For = time.Since(began)
	case r.Apply != nil:
		s := r.Apply.spec(r.Apply.N)
		for i := range s.Children {
			s.Children[i].ShutdownTimeout = new(sup.Duration(time.Minute))
		}
		_, err = backend.Of(p.node).Do(ctx, fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: s, Home: p.node.Name()}}, "")
		a.For = time.Since(began)
	case r.Stop != "":
		_, err = backend.Of(p.node).Do(ctx, fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: r.Stop}}, "")
		a.For = time.Since(began)
	case r.Load != nil:
		a, err = p.load(ctx, r.Load)
	case r.Crash != nil:
		err = crash.Cast(ctx, p.node.Ref(r.Crash.Supervisor, r.Crash.Child), struct{}{})
	case r.Touch != nil:
		for i := range r.Touch.N {
			_ = touch.Cast(ctx, p.node.Ref(r.Touch.Name, r.Touch.child(i).ID), struct{}{}) // most do not run here
		}
	case r.Lease:
		a.Lease, err = p.lease()
	case r.Traffic != nil:
		a.TrafficResult, err = p.sendTraffic(ctx, r.Traffic)
	case r.Checkpoints != nil:
		err = p.startCheckpoints(ctx, r.Checkpoints)
	case r.StartProfile != "":
		err = p.startProfile(r.StartProfile)
	case r.StopProfile != "":
		err = p.stopProfile(r.StopProfile)
	case r.Heap:
		a.Heap = liveHeap()
	case r.Subscribe:
		p.subscribe()
	case r.Compute != nil:
		r.Compute.start()
	case r.Listen:
		a.Addr, err = p.listen()
	}
	return a, err
}

// lease reads the node's metrics, as an operator would.
func (p *process) lease() (*Lease, error) {
	l := &Lease{Term: p.node.Status().Term, Margin: math.MaxInt64}
	for _, n := range p.nodes {
		families, err := n.Metrics().Gather()
		if err != nil {
			return nil, err
		}
		for _, f := range families {
			switch f.GetName() {
			case "supnode_lease_lapses_total":
				l.Lapses += int(f.Metric[0].GetCounter().GetValue())
			case "supnode_lease_margin_seconds":
				l.Margin = min(l.Margin, time.Duration(f.Metric[0].GetGauge().GetValue()*1e9))
			}
		}
	}
	return l, nil
}

// load starts the children of a pool that is there already.
func (p *process) load(ctx context.Context, l *load) (a answer, err error) {
	began := time.Now()
	took := make([][]time.Duration, l.Callers)
	errs := make([]error, l.Callers)
	var callers sync.WaitGroup
	for c := range l.Callers {
		callers.Go(func() {
			for i := c; i < l.N; i += l.Callers {
				spec, before := l.child(i), time.Now()
				if _, errs[c] = backend.Of(p.node).Do(ctx, fsm.Command{StartChild: &fsm.StartChild{Supervisor: l.Name, Spec: &spec}}, ""); errs[c] != nil {
					return
				}
				took[c] = append(took[c], time.Since(before))
			}
		})
	}
	callers.Wait()
	a.For = time.Since(began)
	for _, t := range took {
		a.Took = append(a.Took, t...)
	}
	return a, errors.Join(errs...)
}

// spec is the pool's manifest, with its first n children.
func (p *Pool) spec(n int) sup.Spec {
	s := sup.Spec{Name: p.Name, Selector: sup.RoundRobin, Intensity: &sup.Intensity{MaxRestarts: sup.MaxRestartsLimit, Within: sup.Duration(time.Second)}}
	switch {
	case p.Pin != "":
		s.Selector = &sup.Selector{Kind: sup.SelectNode, Node: p.Pin}
	case p.Local:
		s.Selector = sup.LocalFirst
	}
	if p.Together {
		s.StopOrder = sup.StopTogether
	}
	if p.OnAgents {
		// With round_robin, all agents would grow their hash tables at the same moment. That takes a
		// host less than a millisecond, but stalls a thousand agents that share a machine for seconds.
		s.Selector = sup.Random
		s.Children = []sup.ChildSpec{{ID: "w", Behavior: agentBehavior, Count: &n}}
		return s
	}
	s.Children = slices.Grow(s.Children, n)
	for i := range n {
		s.Children = append(s.Children, p.child(i))
	}
	return s
}

func (p *Pool) child(i int) sup.ChildSpec {
	return sup.ChildSpec{ID: childID(i), Behavior: name, Args: []json.RawMessage{fmt.Append(nil, p.First+i)}}.WithDefaults()
}

func childID(i int) sup.ChildID { return sup.ChildID(fmt.Sprintf("w%d", i)) }
