package rpc_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// flags is a replicated set of bits: one that is applied again, because the answer was late, changes nothing.
type flags struct {
	mu  sync.Mutex // guards set
	set uint64
}

func (a *flags) Apply(l *raft.Log) any {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set |= binary.BigEndian.Uint64(l.Data)
	return a.set
}

func (a *flags) Snapshot() (raft.FSMSnapshot, error) { return nil, fmt.Errorf("none") }
func (a *flags) Restore(r io.ReadCloser) error       { return r.Close() }

func (a *flags) get() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.set
}

type member struct {
	port  *rpc.Port
	layer *rpc.Layer[raft.ServerAddress]
	trans *raft.NetworkTransport
	raft  *raft.Raft
	fsm   *flags
}

func (m *member) stop(t *testing.T) {
	t.Helper()
	if err := m.raft.Shutdown().Error(); err != nil {
		t.Error(err)
	}
	if err := m.trans.Close(); err != nil {
		t.Error(err)
	}
	if err := m.port.Close(); err != nil {
		t.Error(err)
	}
}

// raftCluster runs real Raft over TLS ports; its servers' addresses are their names.
func raftCluster(t *testing.T, log hclog.Logger) map[sup.NodeName]*member {
	t.Helper()
	ca := newCA(t)
	members := map[sup.NodeName]*member{}
	addrs := map[sup.NodeName]string{}
	var cfg raft.Configuration
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		p := open(t, rpc.Config{Node: n, TLS: issue(t, ca, n)})
		members[n] = &member{port: p, fsm: &flags{}}
		addrs[n] = p.Advertise()
		cfg.Servers = append(cfg.Servers, raft.Server{ID: raft.ServerID(n), Address: raft.ServerAddress(n)})
	}
	for n, m := range members {
		l, err := rpc.RaftLayer[raft.ServerAddress](m.port, func(n sup.NodeName) (string, bool) { a, ok := addrs[n]; return a, ok })
		if err != nil {
			t.Fatal(err)
		}
		m.layer = l
		m.trans = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: l, MaxPool: 3, Timeout: 2 * time.Second, Logger: log})
		c := raft.DefaultConfig()
		c.LocalID, c.Logger = raft.ServerID(n), log
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 200*time.Millisecond, 200*time.Millisecond, 200*time.Millisecond
		c.CommitTimeout = 5 * time.Millisecond
		store := raft.NewInmemStore()
		snaps := raft.NewInmemSnapshotStore()
		if err := raft.BootstrapCluster(c, store, store, snaps, m.trans, cfg); err != nil {
			t.Fatal(err)
		}
		if m.raft, err = raft.NewRaft(c, m.fsm, store, store, snaps, m.trans); err != nil {
			t.Fatal(err)
		}
	}
	return members
}

func TestRaftRunsOverNodePort(t *testing.T) {
	t.Parallel()
	var log lines
	members := raftCluster(t, hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Error}))
	leader := func() *member {
		for _, m := range members {
			if m.raft.VerifyLeader().Error() == nil {
				return m
			}
		}
		return nil
	}
	var lead *member
	add := func(v uint64) {
		t.Helper()
		await.True(t, "a leader that applies", func() bool {
			if lead = leader(); lead == nil {
				return false
			}
			return lead.raft.Apply(binary.BigEndian.AppendUint64(nil, v), time.Second).Error() == nil
		})
	}
	add(1)
	if addr, id := lead.raft.LeaderWithID(); string(addr) != string(id) || string(id) != string(lead.port.Node()) {
		t.Errorf("the leader is %s at %s, not %s at its own name", id, addr, lead.port.Node())
	}
	for _, v := range []uint64{2, 4, 8} {
		add(v)
	}
	for n, m := range members {
		await.True(t, fmt.Sprintf("%s has all", n), func() bool { return m.fsm.get() == 15 })
	}
	if log.String() != "" {
		t.Errorf("errors in a healthy cluster:\n%s", &log)
	}
	// The leader dies; the others elect another and continue.
	delete(members, lead.port.Node())
	lead.stop(t)
	add(16)
	names := []sup.NodeName{}
	for n, m := range members {
		names = append(names, n)
		await.True(t, fmt.Sprintf("%s has all after the failover", n), func() bool { return m.fsm.get() == 31 })
	}
	slices.Sort(names)
	for _, n := range names {
		members[n].stop(t)
	}
}

func TestPortHasOneRaftLayerAtATime(t *testing.T) {
	p := open(t, rpc.Config{Node: "n1"})
	none := func(sup.NodeName) (string, bool) { return "", false }
	l, err := rpc.RaftLayer[string](p, none)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := rpc.RaftLayer[string](p, none); err == nil {
		t.Error("two layers")
	}
	_, err = l.Dial("n9", time.Second)
	expect.Error(t, err, "no address is known for node n9", "cluster.servers")
	if l.Addr().String() != "n1" {
		t.Errorf("address %s", l.Addr())
	}
	l.Close()
	if _, err := l.Accept(); err == nil {
		t.Error("a closed layer accepts")
	}
	if _, err := rpc.RaftLayer[string](p, none); err != nil {
		t.Error(err)
	}
}

func TestNonServerCannotOpenRaft(t *testing.T) {
	p, q := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "a1"})
	servers := func(n sup.NodeName) (string, bool) { return p.Advertise(), n == "n1" }
	if _, err := rpc.RaftLayer[string](p, servers); err != nil {
		t.Fatal(err)
	}
	l, err := rpc.RaftLayer[string](q, servers)
	if err != nil {
		t.Fatal(err)
	}
	c, err := l.Dial("n1", time.Second)
	if err != nil {
		return // refused at once
	}
	defer c.Close()
	if err := c.SetReadDeadline(time.Now().Add(await.Timeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("its connection was kept: %v", err)
	}
}

// B0: a server whose disk was emptied is another server, at the same address and with the same name and certificate.
func TestRaftConnectionNamesTargetServer(t *testing.T) {
	p, q := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2"})
	serve := func(at *rpc.Port, own string, known ...string) *rpc.Layer[string] {
		l, err := rpc.ServeRaft(at, rpc.Peers[string]{
			Own: own, Known: func(s string) bool { return slices.Contains(known, s) },
			Where: func(string) []string { return []string{"127.0.0.1:1", p.Advertise()} }, // the first one is an old address
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	serve(p, "n1/new", "n2/b")
	l := serve(q, "n2/b")
	for meant, says := range map[string]string{"n1/new": "", "n1/old": "this is server n1/new, not n1/old", "n1": "this is server n1/new, not n1"} {
		c, err := l.Dial(meant, 5*time.Second)
		switch {
		case says != "":
			expect.Error(t, err, says)
		case err != nil:
			t.Errorf("%s: %v", meant, err)
		default:
			c.Close()
		}
	}
	l.Close()
	_, err := serve(q, "n2/emptied").Dial("n1/new", 5*time.Second)
	expect.Error(t, err, "n2/emptied is not among the servers")
}

func TestClosingRaftLayerLeavesRestAlone(t *testing.T) {
	p, q := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2"})
	echo(p)
	addrs := func(n sup.NodeName) (string, bool) { return p.Advertise(), n == "n1" || n == "n2" }
	lp, err := rpc.RaftLayer[string](p, addrs)
	if err != nil {
		t.Fatal(err)
	}
	lq, err := rpc.RaftLayer[string](q, addrs)
	if err != nil {
		t.Fatal(err)
	}
	out, err := lq.Dial("n1", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	in, err := lp.Accept()
	if err != nil {
		t.Fatal(err)
	}
	lp.Close()
	if _, err := in.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("an accepted connection ends with %v, want EOF", err)
	}
	if _, err := out.Read(make([]byte, 1)); err == nil {
		t.Error("the dialing end is still open")
	}
	mustEcho(t, q, p)
	out.Close()
}

// Raft's store is closed after the last handler of a message has ended, which Raft's transport does not wait for.
func TestClosedRaftLayerWaitsForItsHandlers(t *testing.T) {
	p, q := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2"})
	addrOf := func(n sup.NodeName) (string, bool) {
		return map[sup.NodeName]string{"n1": p.Advertise(), "n2": q.Advertise()}[n], true
	}
	at, err := rpc.RaftLayer[raft.ServerAddress](p, addrOf)
	if err != nil {
		t.Fatal(err)
	}
	from, err := rpc.RaftLayer[raft.ServerAddress](q, addrOf)
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	if _, err := from.Dial("n1", 5*time.Second); err != nil {
		t.Fatal(err)
	}
	c, err := at.Accept()
	if err != nil {
		t.Fatal(err)
	}
	at.Close()
	if _, err := c.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a closed layer's connection: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := at.Wait(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("with a handler under way: %v", err)
	}
	c.Close()
	c.Close()
	if err := at.Wait(t.Context()); err != nil {
		t.Error(err)
	}
}
