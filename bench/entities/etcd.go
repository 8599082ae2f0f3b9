package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/supnode/supnode/bench/subprocess"
	"github.com/supnode/supnode/test/machine"
)

// An etcdCluster is three members of etcd with their default settings, and a client of their leader.
type etcdCluster struct {
	members  []*exec.Cmd
	client   *driver
	watchers sync.WaitGroup
}

func (c *etcdCluster) start(ctx context.Context, dir string) (err error) {
	if _, err := exec.LookPath("etcd"); err != nil {
		return err
	}
	program := filepath.Join(dir, "etcdclient")
	build := exec.CommandContext(ctx, "go", "build", "-C", "bench/entities/etcdclient", "-o", program, ".")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build its client: %w\n%s", err, out)
	}
	peers, clients := machine.Addrs(serverCount), machine.Addrs(serverCount)
	var initial []string
	for i, addr := range peers {
		initial = append(initial, fmt.Sprintf("e%d=http://%s", i, addr))
	}
	for i := range peers {
		name, peer, client := fmt.Sprint("e", i), "http://"+peers[i], "http://"+clients[i]
		member := exec.Command("etcd", "--name", name, "--data-dir", filepath.Join(dir, name),
			"--logger", "zap", "--log-outputs", "stderr", "--log-level", "fatal",
			"--initial-cluster", strings.Join(initial, ","), "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", client, "--advertise-client-urls", client)
		member.Stderr = os.Stderr
		if err := member.Start(); err != nil {
			return err
		}
		c.members = append(c.members, member)
	}
	if c.client, err = subprocess.Start[result](program, &c.watchers, nil, clients...); err != nil {
		return err
	}
	_, err = c.client.Answer(ctx)
	return err
}

func (c *etcdCluster) run(ctx context.Context, l load) (result, error) { return ask(ctx, c.client, l) }

func (c *etcdCluster) pids() []int {
	pids := []int{c.client.Cmd.Process.Pid}
	for _, member := range c.members {
		pids = append(pids, member.Process.Pid)
	}
	return pids
}

func (c *etcdCluster) close() {
	if c.client != nil {
		endAll(c.client)
	}
	for _, member := range c.members {
		_ = member.Process.Kill() // it may have exited
		_ = member.Wait()
	}
	c.watchers.Wait()
}
