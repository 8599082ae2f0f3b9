package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"sync"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// startAgent starts the agent with the given number, which runs until the process exits.
func startAgent(ctx context.Context, cfg config, ca *rpc.CA, number int, rec *recorder) error {
	name, id, silent := sup.NodeName(fmt.Sprint("a", number)), uuid.NewV4().String(), hclog.NewNullLogger()
	files, err := ca.IssueNode(cfg.TLSDir, name, nil, 0)
	if err != nil {
		return err
	}
	port, err := rpc.Open(rpc.Config{Node: name, Listener: noListener{}, Advertise: cfg.Addr, TLS: &files, Dial: rec.dial})
	if err != nil {
		return err
	}
	book := peers.NewBook(cfg.Servers, nil)
	port.SetRelaying(rpc.Relaying{Addr: book.Addr, Allows: func(_, _ sup.NodeName) bool { return false }})
	client := peers.NewClient(peers.ServerID(name, id), port, book, cfg.Settings.Lease())
	router := routing.New(agentRole{}, client, lifetime.New(name, silent), silent)
	driver := agent.NewDriver(agent.Options{
		Agent: agent.Config{
			Node: name, ID: id, Instance: rand.Uint64(), Addr: cfg.Addr, Level: format.Version,
			Settings: cfg.Settings, Seed: rand.Uint64(),
		},
		Clock:     clock.NewTimed(),
		Connector: &timingConnector{router: router, rec: rec},
		Remember:  func(agent.Remember) error { return nil },
		Exit:      func(why string) { log.Printf("agent %s: %s", name, why) },
		Logger:    silent,
	})
	driver.Use(&countingRunner{sink: driver.Sink, rec: rec, running: map[sup.Key]sup.Incarnation{}}, cfg.Behavior)
	rec.agents = append(rec.agents, driver)
	go client.WatchLatency(ctx, silent)
	go router.Run(ctx)
	go func() { log.Printf("agent %s has stopped: %v", name, driver.Run(ctx)) }()
	return nil
}

// noListener never accepts a connection.
type noListener struct{}

func (noListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (noListener) Close() error              { return nil }
func (noListener) Addr() net.Addr            { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// agentRole is the routing.Node of a node that is never a server.
type agentRole struct{}

func (agentRole) Replica() *replica.Replica               { return nil }
func (agentRole) IsLeader() bool                          { return false }
func (agentRole) Suspect(sup.NodeName)                    {}
func (agentRole) MaybeRetire(context.Context) bool        { return false }
func (agentRole) ForeignCluster(*rpc.RefusedError) string { return "" }

// timingConnector records how long the renewals of one agent wait for their grants.
type timingConnector struct {
	router *routing.Router
	rec    *recorder

	grantor sup.NodeName // the leader of the last grant; the driver reads one stream at a time
}

func (c *timingConnector) Connect(ctx context.Context) (agent.Conn, error) {
	conn, err := c.router.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &timedConn{Conn: conn, owner: c, sent: map[uint64]time.Time{}}, nil
}

type timedConn struct {
	agent.Conn
	owner *timingConnector

	mu   sync.Mutex
	sent map[uint64]time.Time // of the renewals without a grant, by number
}

func (c *timedConn) Send(f lease.FromAgent) error {
	if f.Renew != nil {
		c.mu.Lock()
		c.sent[f.Renew.Seq] = time.Now()
		c.mu.Unlock()
	}
	return c.Conn.Send(f)
}

func (c *timedConn) Recv() (lease.ToAgent, error) {
	f, err := c.Conn.Recv()
	if f.Grant == nil {
		return f, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if sent, ok := c.sent[f.Grant.Seq]; ok {
		delete(c.sent, f.Grant.Seq)
		c.owner.rec.recordGrant(time.Since(sent), c.owner.grantor != c.Leader())
		c.owner.grantor = c.Leader()
	}
	return f, err
}

// countingRunner is an agent.Runner whose children start and stop at once, and do nothing.
type countingRunner struct {
	sink func(agent.Event)
	rec  *recorder

	mu      sync.Mutex
	running map[sup.Key]sup.Incarnation
}

func (r *countingRunner) Spawn(s agent.Spawn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[s.Key] = s.Inc
	r.rec.starts.Add(1)
	r.sink(agent.Started{Key: s.Key, Inc: s.Inc})
}

func (r *countingRunner) Stop(s agent.Stop) { r.end(s.Key, s.Inc, sup.ExitShutdown) }
func (r *countingRunner) Kill(k agent.Kill) { r.end(k.Key, k.Inc, sup.ExitKilled) }
func (r *countingRunner) Lease(agent.Lease) {}
func (r *countingRunner) Close()            { r.Fence() }

func (r *countingRunner) Offer(agent.Offer) {}

func (r *countingRunner) Fence() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, inc := range r.running {
		r.sink(agent.Ended{Key: key, Inc: inc, Reason: sup.ExitKilled})
	}
	clear(r.running)
}

func (r *countingRunner) end(key sup.Key, inc sup.Incarnation, why sup.ExitReason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running[key] == inc {
		delete(r.running, key)
		r.sink(agent.Ended{Key: key, Inc: inc, Reason: why})
	}
}
