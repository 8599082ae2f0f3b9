//go:build integration

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// busyCluster is a cluster of three servers and three agents. n6 stays an agent, and has the children that nothing may disturb.
type busyCluster struct {
	*harness.Cluster
	quiet   []cluster.Child // on n6
	started []string        // acknowledged starts; owned by write until end is called
	writing sync.WaitGroup
	stop    context.CancelFunc
}

func startBusyCluster(t *testing.T) *busyCluster {
	t.Helper()
	return startBusyClusterWithLease(t, machine.Lease)
}

func startBusyClusterWithLease(t *testing.T, ttl time.Duration) *busyCluster {
	t.Helper()
	s := &busyCluster{Cluster: harness.Start(t, harness.Config{Nodes: 6, Servers: 3, Timing: harness.Lease(500*time.Millisecond, ttl)})}
	ctx := s.Ctx
	s.Must(s.API.StartSupervisor(ctx, sleepers("quiet", "n6", 3), "quiet"))
	await.Nil(t, "the quiet children to run", func() (err error) {
		s.quiet, err = s.API.Children(ctx, "quiet")
		if len(s.quiet) != 3 || slices.ContainsFunc(s.quiet, func(c cluster.Child) bool { return c.Status != "running" }) {
			return fmt.Errorf("%+v (%v)", s.quiet, err)
		}
		return nil
	})
	var writing context.Context
	writing, s.stop = context.WithCancel(ctx)
	s.writing.Go(func() { s.write(writing) })
	return s
}

func sleepers(name, node string, count int) map[string]any {
	var children []any
	for i := range count {
		c := map[string]any{"id": fmt.Sprintf("w%d", i), "behavior": "exec", "args": []any{map[string]any{"command": "/bin/sleep", "args": []string{"1000"}}}}
		if node != "" {
			c["selector"] = map[string]any{"node": node}
		}
		children = append(children, c)
	}
	return map[string]any{"name": name, "children": children}
}

// write starts supervisors, one after the other, and notes those that were acknowledged.
func (s *busyCluster) write(ctx context.Context) {
	client := s.Client()
	defer client.Close()
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("s%d", i)
		if err := client.StartSupervisor(ctx, sleepers(name, "n6", 1), name); err == nil {
			s.started = append(s.started, name)
		} else if ctx.Err() == nil {
			s.Errorf("%s: %v", name, err)
		}
		_ = cluster.Pause(ctx, 200*time.Millisecond)
	}
}

// end checks that no acknowledged start was lost and no child on n6 was disturbed.
func (s *busyCluster) end() {
	s.Helper()
	s.stop()
	s.writing.Wait()
	var there []string
	await.Nil(s, "the supervisors to be listed", func() error {
		all, err := s.API.Supervisors(s.Ctx)
		there = nil
		for _, sup := range all {
			there = append(there, sup.Name)
		}
		return err
	})
	for _, name := range s.started {
		if !slices.Contains(there, name) {
			s.Errorf("the start of %s was acknowledged, and it is lost", name)
		}
	}
	if len(s.started) < 5 {
		s.Errorf("only %d starts were acknowledged", len(s.started))
	}
	now, err := s.API.Children(s.Ctx, "quiet")
	s.Must(err)
	for i, c := range now {
		if c.Incarnation != s.quiet[i].Incarnation || c.Status != "running" {
			s.Errorf("%s was disturbed: %+v, before %+v", c.ID, c, s.quiet[i])
		}
	}
}

// server is a server as the API shows it.
type server struct {
	Name, ID, Role, Why string
	Up                  bool
}

func (s *busyCluster) servers() (names []string, all []server, err error) {
	var list struct{ Servers []server }
	_, err = s.API.Do(s.Ctx, http.MethodGet, "/v1/servers", nil, nil, &list, "")
	for _, is := range list.Servers {
		names = append(names, is.Name)
	}
	slices.Sort(names)
	return names, list.Servers, err
}

// awaitServers waits until exactly these are servers, all up and with a vote.
func (s *busyCluster) awaitServers(names ...string) {
	s.Helper()
	await.Nil(s, fmt.Sprintf("%v to be the servers", names), func() error {
		now, all, err := s.servers()
		if err != nil || !slices.Equal(now, names) || slices.ContainsFunc(all, func(is server) bool { return !is.Up || is.Role == "joining" }) {
			return fmt.Errorf("servers are %+v (%v)", all, err)
		}
		return nil
	})
}

// ask retries a membership change until it is accepted, because a server may still be starting.
func (s *busyCluster) ask(method, path string, body any) {
	s.Helper()
	await.Nil(s, method+" "+path, func() error {
		_, err := s.API.Do(s.Ctx, method, path, nil, body, nil, "")
		return err
	})
}

// killLeader kills the leader, waits until another one leads, and starts it again.
func (s *busyCluster) killLeader() {
	s.Helper()
	leader, err := s.Leader(s.Ctx)
	s.Must(err)
	s.Must(s.Node(leader).Kill())
	_, err = s.Leader(s.Ctx, leader)
	s.Must(err)
	s.Must(s.Node(leader).Start())
}

// An agent takes the place of a server while clients write.
func TestServerIsExchanged(t *testing.T) {
	t.Parallel()
	s := startBusyCluster(t)
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n4"})
	s.awaitServers("n1", "n2", "n3", "n4")
	s.ask(http.MethodDelete, "/v1/servers/n1", nil)
	s.awaitServers("n2", "n3", "n4")
	await.Nil(t, "the new servers to take several writes", func() error {
		_, err := s.API.Supervisor(s.Ctx, "s10")
		return err
	})
	s.end()
}

// The cluster grows to five servers and shrinks to a different three (B3, B6). The leader is killed
// after each request, and one of the removed servers is the leader.
func TestGrowToFiveAndShrinkToThree(t *testing.T) {
	t.Parallel()
	s := startBusyCluster(t)
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n4"})
	s.killLeader()
	s.awaitServers("n1", "n2", "n3", "n4")
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n5"})
	s.killLeader()
	s.awaitServers("n1", "n2", "n3", "n4", "n5")
	for i, servers := range [][]string{{"n2", "n3", "n4", "n5"}, {"n3", "n4", "n5"}} {
		leaves := fmt.Sprintf("n%d", i+1)
		await.Nil(t, leaves+" to lead", func() error { // it may still be starting
			_, err := s.API.Do(s.Ctx, http.MethodPost, "/v1/raft/transfer-leadership", map[string][]string{"to": {leaves}}, nil, nil, "")
			return err
		})
		s.ask(http.MethodDelete, "/v1/servers/"+leaves, nil)
		s.awaitServers(servers...)
		await.Nil(t, leaves+" to continue as an agent", func() error {
			status, err := s.Node(leaves).Status(s.Ctx)
			if err == nil && status.Role != "agent" {
				err = fmt.Errorf("its role is %s", status.Role)
			}
			return errors.Join(err, s.Node(leaves).IsReady(s.Ctx))
		})
	}
	s.end()
}

// B0, B4: each server in turn is reinstalled under its old name; the leader is killed while the second one joins.
func TestEveryServerIsReinstalled(t *testing.T) {
	t.Parallel()
	s := startBusyClusterWithLease(t, 3*machine.Lease) // there is no quorum while that leader starts again
	for i, name := range []string{"n1", "n2", "n3"} {
		n := s.Node(name)
		s.Must(n.Kill())
		s.Must(os.RemoveAll(n.Data))
		s.Must(n.Start())
		s.ask(http.MethodPost, "/v1/servers/"+name+"/replace", nil)
		if i == 1 { // the quorum may need it, because the lost disk was a voter too
			leader, err := s.Leader(s.Ctx)
			s.Must(err)
			s.Must(s.Node(leader).Kill())
			s.Must(s.Node(leader).Start())
		}
		s.awaitServers("n1", "n2", "n3")
		s.Must(s.Ready(s.Ctx, name))
	}
	s.end()
}
