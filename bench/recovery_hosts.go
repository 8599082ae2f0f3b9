package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/bench/internal/quota"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// smallCluster is a cluster with TLS whose hosts can be given a CPU quota. Its children are slowstart.
type smallCluster struct {
	*cluster.Cluster
	hosts    *quota.Hosts
	program  string
	children *census
	leaseTTL time.Duration

	recoveryBegan time.Time // zero unless that was before the outage's function returned
}

// startSmallCluster starts three servers and some agents. The servers run commands only if there are no agents.
// Their links can then be cut too.
func (b *bench) startSmallCluster(ctx context.Context, v *version, agents int) (_ *smallCluster, err error) {
	dir, err := os.MkdirTemp(b.dir, "recovery-")
	if err != nil {
		return nil, err
	}
	s := &smallCluster{program: b.slowStart, leaseTTL: b.lease.TTL}
	s.Cluster, err = cluster.New(cluster.Config{
		Binary: v.supnode, Dir: dir, Nodes: 3 + agents, Servers: 3, Timing: b.lease, FastFailover: "off",
		Proxied: agents == 0, Allow: []string{b.slowStart}, Settings: `exec: {cgroup: "off"}`,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if s.hosts, err = quota.New(s.Names()...); err != nil {
		return nil, err
	}
	if s.children, err = newCensus(filepath.Join(dir, "census")); err != nil {
		return nil, err
	}
	ca, err := rpc.NewCA(dir, 0)
	if err != nil {
		return nil, err
	}
	for i, name := range s.Names() {
		files, err := ca.IssueNode(dir, sup.NodeName(name), nil, 0)
		if err != nil {
			return nil, err
		}
		settings := fmt.Sprintf("rpc: {tls: {ca: %q, cert: %q, key: %q}}\n", files.CA, files.Cert, files.Key)
		if i < 3 && agents > 0 {
			settings += "exec: null\n"
		}
		n := s.Node(name)
		n.Wrapper = s.hosts.Wrapper(name, i%runtime.NumCPU())
		if err := n.Configure(settings); err != nil {
			return nil, err
		}
	}
	return s, s.Start(ctx)
}

func (s *smallCluster) close() error {
	err := s.Close()
	if s.children != nil {
		s.children.close()
	}
	if s.hosts != nil {
		err = errors.Join(err, s.hosts.Close())
	}
	return err
}

func (s *smallCluster) servers() []string { return s.Names()[:3] }

// onServers calls f for each server, and stops at the first error.
func (s *smallCluster) onServers(f func(*cluster.Node) error) error {
	for _, name := range s.servers() {
		if err := f(s.Node(name)); err != nil {
			return err
		}
	}
	return nil
}

func (s *smallCluster) limitServers(share float64) error {
	return s.onServers(func(n *cluster.Node) error { return s.hosts.Limit(n.Name, share) })
}

// replicas returns the spec of a set of slowstart.
func (s *smallCluster) replicas(id string, count int) map[string]any {
	return map[string]any{
		"id": id, "count": count, "command": s.program, "args": []string{s.children.socket, s.hosts.Dir},
		"port": machine.Base(count) + 1, "ready": map[string]any{"http": "/"},
	}
}

// A census counts the processes of slowstart without a request to the cluster.
type census struct {
	socket   string
	listener net.Listener
	tasks    sync.WaitGroup

	work            atomic.Int64 // the CPU time of further starts, in ns
	starts, serving atomic.Int64
}

func newCensus(socket string) (*census, error) {
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	c := &census{socket: socket, listener: listener}
	c.tasks.Go(func() {
		for {
			child, err := listener.Accept()
			if err != nil {
				return
			}
			c.tasks.Go(func() { c.follow(child) })
		}
	})
	return c, nil
}

func (c *census) follow(child net.Conn) {
	defer child.Close()
	c.starts.Add(1)
	fmt.Fprintln(child, c.work.Load())
	if _, err := child.Read(make([]byte, 1)); err != nil {
		return
	}
	c.serving.Add(1)
	defer c.serving.Add(-1)
	_, _ = io.Copy(io.Discard, child) // until it dies
}

// close returns once all children are dead.
func (c *census) close() {
	c.listener.Close()
	c.tasks.Wait()
}

// await reports whether, within the limit, n children have started since starts was reset, and n are serving.
func (c *census) await(ctx context.Context, n int, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for c.starts.Load() < int64(n) || c.serving.Load() != int64(n) {
		if sleep(ctx, 50*time.Millisecond) != nil {
			return false
		}
	}
	return true
}
