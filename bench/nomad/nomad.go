// Package nomad is an implementation detail that runs a Nomad cluster on loopback, for comparison.
package nomad

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

// config makes each agent a server and a client, like a supnode server. The agent contacts nothing but
// its peers: no cloud metadata service, Consul, Docker or update check.
const config = `
name = %[1]q
data_dir = %[2]q
bind_addr = "127.0.0.1"
disable_update_check = true
ports { http = %[3]s, rpc = %[4]s, serf = %[5]s }
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
consul { address = "unix://%[2]s/no-consul", auto_advertise = false, server_auto_join = false, client_auto_join = false }
plugin "raw_exec" { config { enabled = true } }
server {
  enabled = true
  bootstrap_expect = 3
  %[7]s
  server_join { retry_join = [%[6]q], retry_interval = "1s" }
}
client {
  enabled = true
  network_interface = "lo"
  cpu_total_compute = 10000
  options = {
    "driver.allowlist" = "raw_exec"
    "fingerprint.allowlist" = "arch,cpu,host,memory,network,nomad,signal,storage"
  }
}
`

// Heartbeats holds the server settings that decide when a node is lost.
type Heartbeats string

// The settings that are compared.
const (
	Default Heartbeats = ""
	Tuned   Heartbeats = "min_heartbeat_ttl = \"1s\"\n  heartbeat_grace = \"1s\""
)

// nobody is the user that runs Nomad instead of root, which would change the host's cgroups.
const nobody = 65534

// Cluster is three Nomad agents.
type Cluster struct {
	dir    string
	agents []*agent
}

type agent struct {
	cmd       *exec.Cmd
	http, rpc string
}

// Start starts a cluster in dir, which every user must be able to write, and waits for its nodes.
func Start(ctx context.Context, program, dir string, h Heartbeats) (_ *Cluster, err error) {
	c, addrs := &Cluster{dir: dir}, machine.Addrs(9)
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	port := func(i int) string { return addrs[i][strings.LastIndexByte(addrs[i], ':')+1:] }
	for i := range 3 {
		name := fmt.Sprint("n", i+1)
		data := filepath.Join(dir, name)
		text := fmt.Appendf(nil, config, name, data, port(3*i), port(3*i+1), port(3*i+2), addrs[2], h)
		if err := os.WriteFile(data+".hcl", text, 0o644); err != nil {
			return nil, err
		}
		log, err := os.Create(data + ".log")
		if err != nil {
			return nil, err
		}
		cmd := exec.Command(program, "agent", "-config", data+".hcl")
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
		cmd.Env = []string{"PATH=/usr/bin:/bin:/usr/sbin:/sbin", "HOME=" + dir, "TMPDIR=" + dir}
		if os.Getuid() == 0 {
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		}
		err = cmd.Start()
		log.Close()
		if err != nil {
			return nil, err
		}
		c.agents = append(c.agents, &agent{cmd: cmd, http: addrs[3*i], rpc: addrs[3*i+1]})
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return c, cluster.Until(ctx, "three Nomad nodes to be ready", func(ctx context.Context) error {
		var nodes []struct{ Status string }
		err := c.call(ctx, "GET", `/v1/nodes?filter=Status=="ready"`, nil, &nodes)
		if err == nil && len(nodes) < 3 {
			err = fmt.Errorf("%d are ready", len(nodes))
		}
		return err
	})
}

// Run starts n copies of a shell script, spread over the nodes and restarted without delay.
func (c *Cluster) Run(ctx context.Context, n int, script string) error {
	type object = map[string]any
	return c.call(ctx, "POST", "/v1/jobs", object{"Job": object{
		"ID": "pool", "Type": "service",
		"TaskGroups": []object{{
			"Name": "pool", "Count": n,
			"Spreads":          []object{{"Attribute": "${node.unique.name}", "Weight": 100}},
			"RestartPolicy":    object{"Attempts": 1000, "Interval": time.Hour, "Delay": 0, "Mode": "delay"},
			"ReschedulePolicy": object{"Unlimited": true, "Delay": 5 * time.Second, "DelayFunction": "constant"},
			"Update":           object{"MaxParallel": 0},
			"EphemeralDisk":    object{"SizeMB": 10},
			"Tasks": []object{{
				"Name": "sleep", "Driver": "raw_exec",
				"Config":    object{"command": "/bin/sh", "args": []string{"-c", script}},
				"Resources": object{"CPU": 10, "MemoryMB": 10},
				"LogConfig": object{"MaxFiles": 1, "MaxFileSizeMB": 1},
			}},
		}},
	}}, new(object))
}

// PIDs returns the agents' process IDs.
func (c *Cluster) PIDs() (pids []int) {
	for _, a := range c.agents {
		pids = append(pids, a.cmd.Process.Pid)
	}
	return pids
}

// Follower returns the process ID of an agent that is not the leader.
func (c *Cluster) Follower(ctx context.Context) (int, error) {
	var leader string
	err := c.call(ctx, "GET", "/v1/status/leader", nil, &leader)
	if c.agents[1].rpc == leader {
		return c.agents[2].cmd.Process.Pid, err
	}
	return c.agents[1].cmd.Process.Pid, err
}

// LostNode reports whether the servers have declared a node down.
func (c *Cluster) LostNode(ctx context.Context) (bool, error) {
	var nodes []struct{}
	err := c.call(ctx, "GET", `/v1/nodes?filter=Status=="down"`, nil, &nodes)
	return len(nodes) > 0, err
}

// Close kills the agents, and the executors and tasks that outlive them.
func (c *Cluster) Close() error {
	for _, a := range c.agents {
		_ = a.cmd.Process.Kill() // it may have been killed before
		_ = a.cmd.Wait()
	}
	left, err := proc.Of(c.dir)
	for _, p := range left {
		_ = syscall.Kill(p.PID, syscall.SIGKILL)
	}
	return err
}

func (c *Cluster) call(ctx context.Context, method, path string, body, reply any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.agents[0].http+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if b, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, b)
	}
	return json.Unmarshal(b, reply)
}
