package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/bench/subprocess"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

const serverCount = 3

// A driver is a process that runs loads.
type driver = subprocess.Process[result]

func ask(ctx context.Context, d *driver, l load) (result, error) {
	if err := d.Send(l); err != nil {
		return result{}, err
	}
	return d.Answer(ctx)
}

// endAll stops drivers, and kills those that take too long.
func endAll(drivers ...*driver) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, d := range drivers {
		_ = d.End(ctx) // the figures stand
	}
}

// A cluster is three servers of supnode, and a client of their leader.
type cluster struct {
	servers  []*driver
	watchers sync.WaitGroup
	leader   *driver
	client   *client.Client

	onFollower   int // a key that does not run on the leader
	acknowledged int
}

func (c *cluster) start(ctx context.Context, dir string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	admins := machine.Addrs(serverCount)
	var servers []node.Server
	for i, addr := range machine.Addrs(serverCount) {
		servers = append(servers, node.Server{Name: supervisor.NodeName(fmt.Sprint("n", i+1)), Addr: addr})
	}
	for i, s := range servers {
		config, _ := json.Marshal(serverConfig{s, servers, filepath.Join(dir, string(s.Name)), admins[i]}) // it has only text
		d, err := subprocess.Start[result]("", &c.watchers, nil, "-profiles", profiles, "-"+serverFlag, string(config))
		if err != nil {
			return err
		}
		c.servers = append(c.servers, d)
	}
	var leader supervisor.NodeName
	for _, d := range c.servers {
		ready, err := d.Answer(ctx)
		if err != nil {
			return err
		}
		leader = supervisor.NodeName(ready.Leader)
	}
	i := slices.IndexFunc(servers, func(s node.Server) bool { return s.Name == leader })
	if i < 0 {
		return fmt.Errorf("the leader %q is not a server", leader)
	}
	c.leader = c.servers[i]
	if c.client, err = client.New(client.Config{Addrs: admins[i : i+1]}); err != nil {
		return err
	}
	return c.createKeys(ctx, leader)
}

func (c *cluster) createKeys(ctx context.Context, leader supervisor.NodeName) error {
	keys, err := counters.Ensure(ctx, c.client)
	if err != nil {
		return err
	}
	if err := c.checkTotal(ctx); err != nil {
		return err
	}
	for ; ; c.onFollower++ {
		child, err := keys.Child(ctx, supervisor.ChildID(keyText(c.onFollower)))
		if err != nil || child.Node != leader {
			return err
		}
	}
}

func (c *cluster) runInNode(ctx context.Context, l load) (result, error) {
	r, err := ask(ctx, c.leader, l)
	c.acknowledged += r.Increments
	return r, err
}

func (c *cluster) runByClient(ctx context.Context, l load) (result, error) {
	r := increment(ctx, c.client, l)
	c.acknowledged += r.Increments
	return r, nil
}

// checkTotal reads all keys, and fails unless they add up to the acknowledged increments.
func (c *cluster) checkTotal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	const parallel = 50
	counts, errs := make([]int, maxKeys), make([]error, parallel)
	var readers sync.WaitGroup
	for reader := range parallel {
		readers.Go(func() {
			for i := reader; i < maxKeys && errs[reader] == nil; i += parallel {
				counts[i], errs[reader] = add.Call(ctx, counters.Ref(c.client, keyText(i)), 0)
			}
		})
	}
	readers.Wait()
	err, total := cmp.Or(errs...), 0
	for _, count := range counts {
		total += count
	}
	if err == nil && total != c.acknowledged {
		err = fmt.Errorf("the counters add up to %d after %d acknowledged increments", total, c.acknowledged)
	}
	return err
}

func (c *cluster) startProfiles(ctx context.Context) error {
	for _, d := range c.servers {
		if r, err := ask(ctx, d, load{}); err != nil || r.Error != "" {
			return cmp.Or(err, errors.New(r.Error))
		}
	}
	return startProfile("client")
}

func (c *cluster) pids() (pids []int) {
	for _, d := range c.servers {
		pids = append(pids, d.Cmd.Process.Pid)
	}
	return pids
}

func (c *cluster) close() {
	if c.client != nil {
		c.client.Close()
	}
	endAll(c.servers...)
	c.watchers.Wait()
}
