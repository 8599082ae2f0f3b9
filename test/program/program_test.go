//go:build integration

package program

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/internal/host/localpeer"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

func TestMain(m *testing.M) {
	machine.ExitIfShort()
	os.Exit(machine.Run(m))
}

// greeter is the built program.
func greeter(t *testing.T) string { return machine.Program(t, "test/program/greeter") }

// run starts the program; at the end of the test it is interrupted, so that it stops what it started.
func run(t *testing.T, path string, env []string, args ...string) *process.Process {
	t.Helper()
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), env...)
	p := process.Start(t, cmd)
	t.Cleanup(func() {
		if !p.Ended() {
			p.Leaves(os.Interrupt)
		}
	})
	return p
}

// ask runs a command of the program against a cluster and decodes its answer.
func ask(path, addr string, into any, args ...string) error {
	out, err := exec.Command(path, append(args, "--addr", addr, "-o", "json")...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w: %s", args, err, out)
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return nil
}

// start is a line of the file in which actors record their starts.
type start struct {
	Node        sup.NodeName
	Incarnation uint64
	PID         int
}

func starts(t *testing.T, notes string) (all []start) {
	t.Helper()
	b, err := os.ReadFile(notes)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		var s start
		if _, err := fmt.Sscan(line, &s.Node, &s.Incarnation, &s.PID); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		all = append(all, s)
	}
	return all
}

// A program that calls Main is a complete supnode. Its dev command runs three nodes, its CLI starts
// its behavior, and the actor fails over when its node is killed.
func TestCustomProgramIsFullSupnode(t *testing.T) {
	needPeerUsers(t)
	t.Parallel()
	path := greeter(t)
	base, notes := machine.Base(3), filepath.Join(t.TempDir(), "notes")
	p := run(t, path, nil, "dev", "--base-port", fmt.Sprint(base))
	addr := fmt.Sprintf("http://127.0.0.1:%d,http://127.0.0.1:%d,http://127.0.0.1:%d", base+1001, base+1002, base+1003)
	await.Nil(t, "three nodes with the behavior", func() error {
		var list struct{ Nodes []sup.NodeInfo }
		if err := ask(path, addr, &list, "nodes", "list"); err != nil {
			return err
		}
		up := 0
		for _, n := range list.Nodes {
			if n.Status == "up" && strings.Join(n.Behaviors, " ") == "exec greeter" {
				up++
			}
		}
		if up != 3 {
			return fmt.Errorf("%+v", list)
		}
		return nil
	})
	p.Says(": greeter\n")
	p.MustKeepRunning()
	if err := ask(path, addr, nil, "cluster", "set", "lease_ttl="+machine.Lease.String()); err != nil {
		t.Fatal(err)
	}
	if ask(path, addr, nil, "sup", "show", "demo") == nil {
		t.Error("dev started the demo in an application")
	}
	manifest := filepath.Join(t.TempDir(), "pool.json")
	pool := sup.Spec{Name: "pool", Selector: sup.RoundRobin, Children: []sup.ChildSpec{
		{ID: "g1", Behavior: "greeter", Args: sup.Args(map[string]string{"notes": notes, "greeting": "hello"})},
	}}
	b, err := json.Marshal(pool)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(manifest, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := ask(path, addr, nil, "sup", "start", manifest); err != nil {
		t.Fatal(err)
	}
	first := starts(t, notes)
	if len(first) != 1 || first[0].PID == p.PID() {
		t.Fatalf("starts = %+v; dev's PID is %d", first, p.PID())
	}
	if err := syscall.Kill(first[0].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	await.Nil(t, "the actor to fail over", func() error {
		all := starts(t, notes)
		if len(all) < 2 {
			return fmt.Errorf("only %+v", all)
		}
		if next := all[1]; next.Node == first[0].Node || next.PID == first[0].PID || next.Incarnation <= first[0].Incarnation {
			t.Fatalf("%+v after %+v", next, first[0])
		}
		again := all[len(all)-1] // on a busy machine its next node may lose its lease too: then it was started once more
		var child sup.ChildInfo
		if err := ask(path, addr, &child, "children", "show", "pool", "g1"); err != nil {
			return err
		}
		if child.Status != sup.StatusRunning || child.Node != again.Node || child.Incarnation != again.Incarnation || child.RestartCount != uint64(len(all)-1) {
			return fmt.Errorf("%+v, but the actor recorded %+v", child, again)
		}
		return nil
	})
	p.Leaves(os.Interrupt)
	out, err := exec.Command(path, "sup", "--help").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "\n  greeter sup [") {
		t.Errorf("the help does not use the program's name: %v\n%s", err, out)
	}
}

// A program's Beside function runs concurrently with its node, can manage supervisors, and returns
// before the node leaves.
func TestBesideRunsWithNode(t *testing.T) {
	t.Parallel()
	path := greeter(t)
	base, dir := machine.Base(1), t.TempDir()
	notes, config := filepath.Join(dir, "notes"), filepath.Join(dir, "n1.yaml")
	addr := fmt.Sprintf("http://127.0.0.1:%d", base+1001)
	text := fmt.Sprintf("node: {name: n1, data_dir: ./n1}\ncluster:\n  lease_ttl: 10s\n  servers: [{name: n1, addr: \"127.0.0.1:%d\"}]\n"+
		"rpc: {listen: \"127.0.0.1:%[1]d\"}\nadmin: {listen: \"127.0.0.1:%d\"}\n", base+1, base+1001)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := run(t, path, []string{"GREETER_BESIDE=" + notes}, "start", "--config", config)
	p.Says("hello, n1\n") // its actor answers
	p.Leaves(os.Interrupt)
	// Its requests during the shutdown were committed.
	again := run(t, path, nil, "start", "--config", config)
	var own sup.Info
	await.Nil(t, "the node is back", func() error { return ask(path, addr, &own, "sup", "show", "of-n1") })
	if own.Status != sup.StatusStopped || own.Reason != "its program leaves" {
		t.Errorf("its supervisor was not stopped: %+v", own)
	}
	again.Leaves(os.Interrupt)
}

// The examples are complete supnodes, and the commands in their doc comments work.
func TestExamplesAreFullSupnodes(t *testing.T) {
	t.Parallel()
	for name, says := range map[string]struct {
		call []string
		want string
	}{
		"worker-pool":    {[]string{"children", "call", "pool", "worker.1", "worker.process", `{"ID": "task-1", "Payload": "some data"}`}, `"Text": "SOME DATA"`},
		"task-scheduler": {[]string{"names", "call", "scheduler", "scheduler.schedule", `{"Name": "backup", "Every": 5000000000}`}, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			needPeerUsers(t)
			t.Parallel()
			path, base := machine.Program(t, "examples/"+name), machine.Base(1)
			p := run(t, path, nil, "dev", "--nodes", "1", "--base-port", fmt.Sprint(base))
			await.Nil(t, "a reply", func() error {
				out, err := exec.Command(path, append(says.call, "--addr", fmt.Sprintf("http://127.0.0.1:%d", base+1001))...).CombinedOutput()
				if err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				if !strings.Contains(string(out), says.want) {
					t.Fatalf("reply = %s", out)
				}
				return nil
			})
			p.Leaves(os.Interrupt)
		})
	}
}

// needPeerUsers skips a test whose clients lack the token that dev would require.
func needPeerUsers(t *testing.T) {
	if !localpeer.Supported() {
		t.Skip("needs sock_diag")
	}
}
