//go:build integration

package program

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// bombers are three nodes of the program bomber, each a process.
type bombers struct {
	*harness.Cluster
	addr string // the admin addresses
}

// startBombers starts the nodes, optionally through a wrapper command.
func startBombers(t *testing.T, prefix ...string) *bombers {
	t.Helper()
	b := &bombers{Cluster: harness.New(t, harness.Config{Binary: machine.Program(t, "test/program/bomber")})}
	var addrs []string
	for _, name := range b.Names() {
		b.Node(name).Wrapper = prefix
		addrs = append(addrs, b.Node(name).Admin)
	}
	b.addr = strings.Join(addrs, ",")
	b.StartNodes(b.Names()...)
	return b
}

func (b *bombers) start(s sup.Spec) {
	b.Helper()
	text, err := json.Marshal(s)
	b.Must(err)
	b.CLI("sup", "start", b.Write("manifest.json", string(text)))
}

// live returns the nodes that are still running.
func (b *bombers) live() (n int) {
	for _, name := range b.Names() {
		if b.Node(name).Running() {
			n++
		}
	}
	return n
}

// costsOneNode starts 30 children and one that crashes its node. It checks that only one node is
// lost, that the given number of children run, and that the cause is reported.
func (b *bombers) costsOneNode(bomb map[string]any, why string, others int) {
	t := b.TB
	t.Helper()
	steady := sup.Spec{Name: "steady", Selector: sup.RoundRobin}
	for i := range 30 {
		steady.Children = append(steady.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("s", i)), Behavior: "steady"})
	}
	b.start(steady)
	for _, name := range b.Names() { // any one of them
		b.Node(name).ExpectExit()
	}
	b.start(sup.Spec{Name: "bombs", Selector: sup.RoundRobin, Children: []sup.ChildSpec{{ID: "b", Behavior: "bomb", Args: sup.Args(bomb)}}})
	await.Nil(t, "only the bomb to be pending", func() error {
		var child sup.ChildInfo
		if err := ask(b.Binary, b.addr, &child, "children", "show", "bombs", "b"); err != nil {
			return err
		}
		if child.Status != sup.StatusPending || child.LastExit == nil || !strings.Contains(child.LastExit.Detail, why) {
			return fmt.Errorf("the bomb is %+v", child)
		}
		var info sup.Info
		if err := ask(b.Binary, b.addr, &info, "sup", "show", "steady"); err != nil {
			return err
		}
		running := 0
		for _, n := range info.ChildrenByNode {
			running += n
		}
		if running != others {
			return fmt.Errorf("%d of 30 run, not %d: %v", running, others, info.ChildrenByNode)
		}
		return nil
	})
	if n := b.live(); n != 2 {
		t.Errorf("%d of 3 nodes are running", n)
	}
}

// A panic in a behavior's goroutine crashes its node, but not a second one that the quorum needs.
func TestPanickingChildCrashesOnlyOneNode(t *testing.T) {
	t.Parallel()
	startBombers(t).costsOneNode(map[string]any{"after": "300ms"}, "panic: boom, caused by child bombs/b", 30)
}

// If a behavior does not return, its node exits with an explanation when the lease expires (S14,
// A3).
func TestFatalExitReportsCause(t *testing.T) {
	t.Parallel()
	b := startBombers(t)
	b.start(sup.Spec{Name: "deaf", Selector: sup.OnNode("n3"), Children: []sup.ChildSpec{{ID: "d", Behavior: "bomb", Args: sup.Args(map[string]any{"deaf": true})}}})
	b.Node("n3").ExpectExit()
	b.Kill("n1", "n2")
	if status, err := b.Node("n3").Wait(b.Ctx); status != 70 {
		t.Errorf("status %d, error %v", status, err)
	}
	if said := b.Node("n3").Tail(1000); !strings.Contains(said, "terminating the process") || !strings.Contains(said, "did not stop within the fence budget") {
		t.Errorf("last output: %s", said)
	}
}

// When a behavior exhausts memory, the kernel kills its node and the guardian reports the cause.
// The culprit is unknown, so all recently started children wait for a third server.
func TestOOMChildCrashesOnlyOneNode(t *testing.T) {
	t.Parallel()
	startBombers(t, withMemory(t, 256<<20)...).costsOneNode(map[string]any{"after": "300ms", "memory": true}, "no memory left", 20)
}

// withMemory returns a command prefix that runs a program in a new cgroup with a memory limit.
func withMemory(t *testing.T, limit int) []string {
	t.Helper()
	parent, file := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
	if all, err := os.ReadFile("/sys/fs/cgroup/cgroup.subtree_control"); err == nil {
		if parent, file = "/sys/fs/cgroup", "memory.max"; !strings.Contains(string(all), "memory") {
			t.Skip("cgroups have no memory controller here")
		}
	}
	dir, err := os.MkdirTemp(parent, "supnode-test-")
	if err != nil {
		t.Skipf("a cgroup with a limit for memory is needed: %v", err)
	}
	t.Cleanup(func() { // once the nodes have ended
		await.Nil(t, "the cgroups are empty", func() error {
			groups, _ := filepath.Glob(filepath.Join(dir, "*/"))
			for _, g := range groups {
				_ = os.Remove(g)
			}
			return os.Remove(dir)
		})
	})
	if file == "memory.max" {
		if err := os.WriteFile(filepath.Join(dir, "cgroup.subtree_control"), []byte("+memory"), 0); err != nil {
			t.Skipf("a cgroup with a limit for memory is needed: %v", err)
		}
	}
	script := fmt.Sprintf(`d=%s/$$ && mkdir $d && echo %d > $d/%s && echo $$ > $d/cgroup.procs && exec "$@"`, dir, limit, file)
	return []string{"sh", "-c", script, "sh"}
}
