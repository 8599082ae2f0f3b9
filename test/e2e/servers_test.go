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
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.ExitIfShort()
	os.Exit(machine.Run(m))
}

// stage is a cluster of three servers and three agents. n6 stays an agent, and has the children that nothing may disturb.
type stage struct {
	*cluster.Cluster
	t       *testing.T
	ctx     context.Context
	client  *cluster.Client
	quiet   []cluster.Child // on n6
	started []string        // acknowledged starts; owned by write until end is called
	writing sync.WaitGroup
	stop    context.CancelFunc
}

// short is the shortest lease in these tests. Leases are stretched on a busy machine, where servers
// restart slowly.
var short = min(machine.Stretch(2*time.Second), 12*time.Second)

func open(t *testing.T) *stage {
	t.Helper()
	binary := machine.Program(t, "cmd/supnode")
	ctx, cancel := context.WithTimeout(t.Context(), 2*await.Patience)
	t.Cleanup(cancel)
	s := &stage{t: t, ctx: ctx}
	var err error
	s.Cluster, err = cluster.New(cluster.Config{Binary: binary, Dir: t.TempDir(), Nodes: 6, Servers: 3, FastFailover: "loopback", Allow: []string{"/**"},
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: 3 * short}})
	s.check(err)
	s.client = s.Client()
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range s.Names() {
				t.Logf("---- %s\n%s", n, s.Node(n).Tail(25))
			}
		}
		s.client.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	s.check(s.Start(ctx))
	s.check(s.client.StartSupervisor(ctx, sleepers("quiet", "n6", 3), "quiet"))
	await.Nil(t, "the quiet children to run", func() error {
		s.quiet, err = s.client.Children(ctx, "quiet")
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

func (s *stage) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write starts supervisors, one after the other, and notes those that were acknowledged.
func (s *stage) write(ctx context.Context) {
	client := s.Client()
	defer client.Close()
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("s%d", i)
		if err := client.StartSupervisor(ctx, sleepers(name, "n6", 1), name); err == nil {
			s.started = append(s.started, name)
		} else if ctx.Err() == nil {
			s.t.Errorf("%s: %v", name, err)
		}
		_ = cluster.Pause(ctx, 200*time.Millisecond)
	}
}

// end checks that no acknowledged start was lost and no child on n6 was disturbed.
func (s *stage) end() {
	s.t.Helper()
	s.stop()
	s.writing.Wait()
	var there []string
	await.Nil(s.t, "the supervisors to be listed", func() error {
		all, err := s.client.Supervisors(s.ctx)
		there = nil
		for _, sup := range all {
			there = append(there, sup.Name)
		}
		return err
	})
	for _, name := range s.started {
		if !slices.Contains(there, name) {
			s.t.Errorf("the start of %s was acknowledged, and it is lost", name)
		}
	}
	if len(s.started) < 5 {
		s.t.Errorf("only %d starts were acknowledged", len(s.started))
	}
	now, err := s.client.Children(s.ctx, "quiet")
	s.check(err)
	for i, c := range now {
		if c.Incarnation != s.quiet[i].Incarnation || c.Status != "running" {
			s.t.Errorf("%s was disturbed: %+v, before %+v", c.ID, c, s.quiet[i])
		}
	}
}

// server is a server as the API shows it.
type server struct {
	Name, ID, Role, Why string
	Up                  bool
}

func (s *stage) servers() (names []string, all []server, err error) {
	var list struct{ Servers []server }
	_, err = s.client.Do(s.ctx, http.MethodGet, "/v1/servers", nil, nil, &list, "")
	for _, is := range list.Servers {
		names = append(names, is.Name)
	}
	slices.Sort(names)
	return names, list.Servers, err
}

// awaitServers waits until exactly these are servers, all up and with a vote.
func (s *stage) awaitServers(names ...string) {
	s.t.Helper()
	await.Nil(s.t, fmt.Sprintf("%v to be the servers", names), func() error {
		now, all, err := s.servers()
		if err != nil || !slices.Equal(now, names) || slices.ContainsFunc(all, func(is server) bool { return !is.Up || is.Role == "joining" }) {
			return fmt.Errorf("servers are %+v (%v)", all, err)
		}
		return nil
	})
}

// ask retries a membership change until it is accepted, because a server may still be starting.
func (s *stage) ask(method, path string, body any) {
	s.t.Helper()
	await.Nil(s.t, method+" "+path, func() error {
		_, err := s.client.Do(s.ctx, method, path, nil, body, nil, "")
		return err
	})
}

// killLeader kills the leader, waits until another one leads, and starts it again.
func (s *stage) killLeader() {
	s.t.Helper()
	leader, err := s.Leader(s.ctx)
	s.check(err)
	s.check(s.Node(leader).Kill())
	_, err = s.Leader(s.ctx, leader)
	s.check(err)
	s.check(s.Node(leader).Start())
}

// An agent takes the place of a server while clients write.
func TestServerIsExchanged(t *testing.T) {
	t.Parallel()
	s := open(t)
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n4"})
	s.awaitServers("n1", "n2", "n3", "n4")
	s.ask(http.MethodDelete, "/v1/servers/n1", nil)
	s.awaitServers("n2", "n3", "n4")
	await.Nil(t, "the new servers to take several writes", func() error {
		_, err := s.client.Supervisor(s.ctx, "s10")
		return err
	})
	s.end()
}

// The cluster grows to five servers and shrinks to a different three (B3, B6). The leader is killed
// after each request, and one of the removed servers is the leader.
func TestGrowToFiveAndShrinkToThree(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	s := open(t)
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n4"})
	s.killLeader()
	s.awaitServers("n1", "n2", "n3", "n4")
	s.ask(http.MethodPost, "/v1/servers", map[string]string{"name": "n5"})
	s.killLeader()
	s.awaitServers("n1", "n2", "n3", "n4", "n5")
	for i, servers := range [][]string{{"n2", "n3", "n4", "n5"}, {"n3", "n4", "n5"}} {
		leaves := fmt.Sprintf("n%d", i+1)
		await.Nil(t, leaves+" to lead", func() error { // it may still be starting
			_, err := s.client.Do(s.ctx, http.MethodPost, "/v1/raft/transfer-leadership", map[string][]string{"to": {leaves}}, nil, nil, "")
			return err
		})
		s.ask(http.MethodDelete, "/v1/servers/"+leaves, nil)
		s.awaitServers(servers...)
		await.Nil(t, leaves+" to continue as an agent", func() error {
			status, err := s.Node(leaves).Status(s.ctx)
			if err == nil && status.Role != "agent" {
				err = fmt.Errorf("its role is %s", status.Role)
			}
			return errors.Join(err, s.Node(leaves).IsReady(s.ctx))
		})
	}
	s.end()
}

// B0, B4: each server in turn is reinstalled under its old name; the leader is killed while the second one joins.
func TestEveryServerIsReinstalled(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	s := open(t)
	for i, name := range []string{"n1", "n2", "n3"} {
		n := s.Node(name)
		s.check(n.Kill())
		s.check(os.RemoveAll(n.Data))
		s.check(n.Start())
		s.ask(http.MethodPost, "/v1/servers/"+name+"/replace", nil)
		if i == 1 { // the quorum may need it, because the lost disk was a voter too
			leader, err := s.Leader(s.ctx)
			s.check(err)
			s.check(s.Node(leader).Kill())
			s.check(s.Node(leader).Start())
		}
		s.awaitServers("n1", "n2", "n3")
		s.check(s.Ready(s.ctx, name))
	}
	s.end()
}
