package recovery

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/fxamacker/cbor/v2"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

type fakeAgent struct{ session, moved atomic.Bool }

func (*fakeAgent) Replica() *replica.Replica { return nil }
func (*fakeAgent) HasKeepCommands() bool     { return false }
func (*fakeAgent) LeaseLeft() time.Duration  { return 0 }
func (a *fakeAgent) ClusterChanged()         { a.moved.Store(true) }
func (a *fakeAgent) HasSession() bool        { return a.session.Load() }

func TestAgentFollowsOnlyLaterSiblings(t *testing.T) {
	const (
		earlier = "01900000-0001-7000-8000-000000000000"
		own     = "01900000-0002-7000-8000-000000000000"
		later   = "01900000-0003-7000-8000-000000000000"
		undated = "ffffffff-ffff-4000-8000-000000000000"
	)
	for name, c := range map[string]struct {
		cluster, ancestor, addr string
		session, server         bool
		want                    string
	}{
		"later":           {later, "origin", "n1:1", false, false, later},
		"earlier":         {earlier, "origin", "n1:1", false, false, own},
		"undated":         {undated, "origin", "n1:1", false, false, own},
		"unrelated":       {later, "other", "n1:1", false, false, own},
		"unknown address": {later, "origin", "x:1", false, false, own},
		"with a session":  {later, "origin", "n1:1", true, false, own},
		"a server":        {later, "origin", "n1:1", false, true, own},
	} {
		id, err := identity.Open(t.Context(), identity.Options{Dir: filepath.Join(t.TempDir(), "a1"), Name: "a1"})
		if err == nil {
			err = id.SetCluster(own)
		}
		if err == nil && c.server {
			err = id.RaftCreated()
		}
		if err != nil {
			t.Fatal(err)
		}
		defer id.Close()
		a, log := &fakeAgent{}, hclog.NewNullLogger()
		a.session.Store(c.session)
		book := peers.NewBook([]peers.Server{{Name: "n1", Addr: "n1:1"}}, nil)
		tracker := New(a, id, &peers.Client{Port: &rpc.Port{}, Book: book}, lifetime.New("a1", log), log)
		tracker.LearnAncestors(peers.WhoReply{Cluster: own, Ancestors: []string{"origin"}})
		tracker.OtherCluster("n1", c.addr, c.cluster, []string{c.ancestor})
		if len(tracker.siblings) > 0 {
			tracker.followSibling(<-tracker.siblings)
		}
		if a.moved.Load() != (c.want != own) {
			t.Errorf("%s: agent notified: %t", name, a.moved.Load())
		}
		if id.Cluster() != c.want || tracker.CameFrom(own) {
			t.Errorf("%s: in cluster %s, want %s; would retire the old servers: %t", name, id.Cluster(), c.want, tracker.CameFrom(own))
		}
	}
}

func TestRestoredServerKnowsItsOriginBeforeRaftStarts(t *testing.T) {
	id, err := identity.Open(t.Context(), identity.Options{Dir: t.TempDir(), Name: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	defer id.Close()
	log, disk := hclog.NewNullLogger(), raft.NewInmemStore()
	err = errors.Join(replica.Save(disk, supersededKey, ""), replica.Save(disk, RecordKey, Record{Cluster: "restored", Former: "origin"}))
	if err != nil {
		t.Fatal(err)
	}
	for _, start := range []string{"first start", "restart"} {
		tracker := New(&fakeAgent{}, id, &peers.Client{Port: &rpc.Port{}}, lifetime.New("n1", log), log)
		if err := tracker.CheckStart(t.Context(), disk); err != nil {
			t.Fatal(err)
		}
		if got := tracker.Ancestors(); !slices.Equal(got, []string{"origin"}) || !tracker.CameFrom("origin") {
			t.Errorf("%s: Ancestors = %q, CameFrom = %t", start, got, tracker.CameFrom("origin"))
		}
	}
}

func TestBootstrapWaitsForForeignLeases(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{
		0: 0, -1: fsm.HeldFor, time.Hour: fsm.HeldFor, 10 * time.Second: time.Duration(fsm.Lease{TTL: 10e9}.Wait()),
	} {
		synctest.Test(t, func(t *testing.T) {
			log, start := hclog.NewNullLogger(), time.Now()
			tracker := &Tracker{life: lifetime.New("n1", log), log: log}
			tracker.EarlyContact("a1", ttl, false)
			if tracker.AwaitForeignLeases(t.Context()); time.Since(start) != want {
				t.Errorf("lease_ttl %s: waited %s, want %s", ttl, time.Since(start), want)
			}
		})
	}
}

// The handshake refuses a server below format.Oldest, so it cannot say whether it has newer data.
func TestOldServerIsNotTakenForLost(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	reply, err := cbor.Marshal(map[int]any{1: true, 2: "old", 9: format.Oldest - 1})
	expect.NoError(t, err)
	var server sync.WaitGroup
	defer server.Wait()
	defer l.Close()
	server.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write(append(binary.BigEndian.AppendUint32([]byte("SUPN\x01"), uint32(len(reply))), reply...))
			_, _ = io.Copy(io.Discard, c)
			c.Close()
		}
	})
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: "127.0.0.1:0"})
	expect.NoError(t, err)
	defer port.Close()
	lost := []peers.Server{{Name: "old", Addr: l.Addr().String()}, {Name: "dead", Addr: machine.Addr()}}
	client := peers.NewClient("n1", port, peers.NewBook(lost, nil), fsm.Lease{TTL: int64(3 * time.Second)})
	client.Book.AddHint("old", machine.Addr())
	tracker := &Tracker{peers: client}
	if alive := tracker.probeLost(t.Context(), lost); alive != "old" {
		t.Errorf("probeLost() = %q, want %q", alive, "old")
	}
}
