package main

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

const defaultTTL = 3 * time.Second

type scenario struct {
	name     string
	rtt, ttl time.Duration
	fault    fault
}

type fault func(ctx context.Context, t *testbed, leader int) error

// Scenarios with a longer lease use the value that supnode recommends for their round trip.
var scenarios = []scenario{
	{"connect", 150 * time.Millisecond, defaultTTL, idle},
	{"connect", 300 * time.Millisecond, defaultTTL, idle},
	{"leader-lost", 100 * time.Millisecond, defaultTTL, loseLeader},
	{"leader-lost", 100 * time.Millisecond, 4 * time.Second, loseLeader},
	{"leader-lost", 300 * time.Millisecond, 9 * time.Second, loseLeader},
	{"loss-5%-40s", 40 * time.Millisecond, defaultTTL, losePackets(0.05)},
	{"loss-10%-40s", 40 * time.Millisecond, defaultTTL, losePackets(0.10)},
	{"cut-agent", 0, defaultTTL, cutAgent},
	{"cut-agent", 100 * time.Millisecond, defaultTTL, cutAgent},
	{"cut-server", 0, defaultTTL, cutServer},
	{"cut-server", 100 * time.Millisecond, defaultTTL, cutServer},
	{"bundle-20Mbit", 10 * time.Millisecond, defaultTTL, uploadBundle},
	{"volume-20Mbit", 10 * time.Millisecond, defaultTTL, moveVolume},
}

func (s scenario) String() string { return fmt.Sprintf("%s,rtt=%s,ttl=%s", s.name, s.rtt, s.ttl) }

// idle waits long enough for a lease to expire.
func idle(ctx context.Context, t *testbed, _ int) error { return cluster.Pause(ctx, t.ttl*3/2) }

func loseLeader(ctx context.Context, t *testbed, leader int) error {
	t.lost = names[leader]
	for other := range names {
		t.setCut(leader, other, true)
	}
	return idle(ctx, t, leader)
}

// losePackets drops a share of the packets in each direction. Ten percent is about what a path
// loses when the links of both hosts lose five.
func losePackets(share float64) fault {
	return func(ctx context.Context, t *testbed, _ int) error {
		t.degrade(t.rtt, share)
		defer t.degrade(t.rtt, 0)
		return cluster.Pause(ctx, 40*time.Second)
	}
}

// uploadBundle saturates the leader's link with the transfers of a bundle to the other servers.
func uploadBundle(ctx context.Context, t *testbed, leader int) error {
	const size = 24 << 20
	var archive strings.Builder
	w := tar.NewWriter(&archive)
	err := w.WriteHeader(&tar.Header{Name: "data", Size: size})
	if _, failure := w.Write(make([]byte, size)); errors.Join(err, failure, w.Close()) != nil {
		return errors.New("cannot write the archive")
	}
	t.limit(20e6 / 8)
	defer t.limit(0)
	_, err = t.request(ctx, leader, "POST", "/v1/bundles", archive.String())
	return err
}

// moveVolume saturates the agent's link with the move of a volume to the leader.
func moveVolume(ctx context.Context, t *testbed, leader int) error {
	manifest := fmt.Sprintf(`{"name": "data", "selector": {"node": %q}, "children": [{"id": "fill", "restart": "transient",
		"command": "/bin/sh", "args": ["-c", "head -c 32M /dev/urandom > ${VOLUME:v}/f"], "volumes": ["v"],
		"ready": {"exit": true}}]}`, names[agent])
	if _, err := t.request(ctx, leader, "POST", "/v1/supervisors", manifest); err != nil {
		return err
	}
	if _, err := t.request(ctx, leader, "DELETE", "/v1/supervisors/data", ""); err != nil {
		return err
	}
	// Reno fills the link's queue, unlike BBR, which is the default of some kernels.
	reno := fmt.Sprintf(`ip route add $(ip -o route get %s | cut -d" " -f1-3) congctl reno`, address(leader))
	if out, err := exec.CommandContext(ctx, "nsenter", "--net="+t.hosts[agent].namespace, "sh", "-c", reno).CombinedOutput(); err != nil {
		return fmt.Errorf("select the congestion control: %w: %s", err, out)
	}
	t.limit(20e6 / 8)
	defer t.limit(0)
	_, err := t.request(ctx, leader, "POST", "/v1/volumes/data/v/move?node="+names[leader], "")
	return err
}

func cutAgent(ctx context.Context, t *testbed, leader int) error {
	return cutLink(ctx, t, leader, agent)
}

func cutServer(ctx context.Context, t *testbed, leader int) error {
	return cutLink(ctx, t, leader, (leader+1)%servers)
}

// cutLink also checks that requests cross the cut in both directions, and that the node stops using
// its relay once the link is back.
func cutLink(ctx context.Context, t *testbed, leader, node int) error {
	t.setCut(leader, node, true)
	if err := idle(ctx, t, leader); err != nil {
		return err
	}
	if _, err := t.request(ctx, node, "POST", "/v1/supervisors", `{"name": "empty"}`); err != nil {
		return err
	}
	for i := range children {
		if _, err := t.request(ctx, leader, "GET", fmt.Sprintf("/v1/supervisors/pool/children/w%d/logs", i), ""); err != nil {
			return err
		}
	}
	if err := t.ready(ctx); err != nil {
		return err
	}
	t.setCut(leader, node, false)
	return cluster.Until(ctx, "a direct connection", func(ctx context.Context) error {
		out, err := t.request(ctx, node, "GET", "/readyz", "")
		if bytes.Contains(out, []byte("only reachable through")) {
			return errors.New("the node still uses a relay")
		}
		return err
	})
}

type result struct {
	killed int    // children on healthy nodes
	terms  uint64 // Raft terms that began during the fault
	advice string
}

// run plays the scenario on a new cluster. If it fails, the error names the directory with the logs.
func (s scenario) run(ctx context.Context, binary string) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	t := &testbed{ttl: s.ttl, abort: abort}
	if t.network, err = newNetwork(len(names)); err != nil {
		return r, err
	}
	defer func() {
		_, r.killed = t.count()
		r.advice = t.advice()
		t.stop()
		if exit, ok := errors.AsType[*cluster.ExitError](context.Cause(ctx)); ok {
			err = exit
		}
		if err == nil && r.killed > 0 {
			err = fmt.Errorf("%d children were killed on healthy nodes", r.killed)
		}
		if err != nil {
			err = fmt.Errorf("%w (logs: %s)", err, t.dir)
		} else {
			_ = os.RemoveAll(t.dir) // guardians may still be writing
		}
	}()
	if t.dir, err = os.MkdirTemp("", "supnode-network-"); err != nil {
		return r, err
	}
	t.degrade(s.rtt, 0)
	if err := t.start(ctx, binary); err != nil {
		return r, err
	}
	// Reach the steady state, and inject the fault at a random point between two renewals.
	if err := cluster.Pause(ctx, 3*time.Second+rand.N(time.Second/2)); err != nil {
		return r, err
	}
	leader, before, err := t.leader(ctx)
	if err != nil {
		return r, err
	}
	if err := s.fault(ctx, t, leader); err != nil {
		return r, err
	}
	_, after, err := t.leader(ctx)
	r.terms = max(after, before) - before
	return r, errors.Join(err, t.settle(ctx))
}
