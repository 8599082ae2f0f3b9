package rpc_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

const remedy = "node old runs supnode 0.12 or earlier, which cannot work with this release: install this release there"

// handshakeReply has the fields of a reply that a node of any format reads.
type handshakeReply struct {
	OK        bool   `cbor:"1,keyasint"`
	Refused   string `cbor:"4,keyasint"`
	Recovered bool   `cbor:"11,keyasint"`
}

// greetAsOld opens a connection for calls as the node "old", which reads the given format and has a lease of 7 s.
func greetAsOld(t *testing.T, p *rpc.Port, reads int, cluster string) (r handshakeReply) {
	t.Helper()
	c, err := net.Dial("tcp", p.Addr().String())
	expect.NoError(t, err)
	defer c.Close()
	expect.NoError(t, c.SetDeadline(time.Now().Add(await.Timeout)))
	_, err = c.Write(hello(1, map[int]any{1: 3, 3: cluster, 4: "old", 5: "n1", 6: reads, 70: 7 * time.Second}))
	expect.NoError(t, err)
	_, err = io.ReadFull(c, make([]byte, 9)) // the preamble and the length
	expect.NoError(t, err)
	expect.NoError(t, cbor.NewDecoder(c).Decode(&r))
	return r
}

// listenAsOld gives the same reply to every greeting, and returns its address.
func listenAsOld(t *testing.T, reply map[int]any) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				defer c.Close()
				if _, err := c.Read(make([]byte, 1)); err == nil {
					_, _ = c.Write(hello(1, reply))
					_, _ = io.Copy(io.Discard, c)
				}
			})
		}
	})
	t.Cleanup(func() { l.Close(); conns.Wait() })
	return l.Addr().String()
}

func expectNoProofOfDeath(t *testing.T, prober *rpc.Port, addr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if prober.Probe(ctx, addr) {
		t.Errorf("after the refusal, Probe(%s) proves that the node is dead", addr)
	}
}

func TestOldNodeThatDialsIsRefused(t *testing.T) {
	t.Parallel()
	p := open(t, rpc.Config{Node: "n1"})
	for _, reads := range []int{0, 1, format.Oldest - 1} {
		if r := greetAsOld(t, p, reads, ""); r.OK || !strings.Contains(r.Refused, remedy) {
			t.Errorf("a node of format %d got %+v, want a refusal with the remedy", reads, r)
		}
	}
	if r := greetAsOld(t, p, format.Oldest, ""); !r.OK {
		t.Errorf("a node of the oldest format got %+v, want OK", r)
	}
	expectNoProofOfDeath(t, open(t, rpc.Config{Node: "n2"}), p.Addr().String())
}

func TestOldNodeThatAnswersIsRefused(t *testing.T) {
	t.Parallel()
	p := open(t, rpc.Config{Node: "n1"})
	for name, reply := range map[string]map[int]any{
		"the first release":  {1: true, 2: "old"},
		"the newest refused": {1: true, 2: "old", 9: format.Oldest - 1},
		"a follower":         {1: false, 2: "old", 5: true, 6: "n3", 9: format.Oldest - 1},
	} {
		addr := listenAsOld(t, reply)
		err := p.Call(t.Context(), addr, "old", "echo", struct{}{}, nil)
		refused, ok := errors.AsType[*rpc.RefusedError](err)
		if !ok || !refused.TooOld || !strings.Contains(err.Error(), remedy) {
			t.Errorf("a call to %s returned %v, want a refusal with the remedy", name, err)
		}
		expectNoProofOfDeath(t, p, addr)
	}
}

func TestQ7RebuiltClusterWaitsForLeaseOfOldNode(t *testing.T) {
	p, holder := open(t, rpc.Config{Node: "n1"}), leaseHolder{make(chan time.Duration, 1)}
	p.SetLineage(holder)
	for reads, want := range map[int]time.Duration{format.Oldest - 1: 7 * time.Second, 2: -1} {
		if r := greetAsOld(t, p, reads, "previous"); r.OK {
			t.Errorf("a node of format %d was admitted", reads)
		}
		select {
		case ttl := <-holder.reported:
			if ttl != want {
				t.Errorf("a node of format %d reported a lease of %s, want %s", reads, ttl, want)
			}
		default:
			t.Errorf("the lease of a node of format %d was not reported", reads)
		}
	}
}

// Otherwise the old servers that were declared lost could go on as a second cluster.
func TestQ3OldNodeLearnsOfRecovery(t *testing.T) {
	p := open(t, rpc.Config{Node: "n1"})
	p.SetCluster("recovered")
	p.OnRecovery(func(cluster string) bool { return cluster == "previous" }, func(string) {})
	if r := greetAsOld(t, p, format.Oldest-1, "previous"); r.OK || !r.Recovered {
		t.Errorf("an old node of the previous cluster got %+v, want the news of the recovery", r)
	}
}
