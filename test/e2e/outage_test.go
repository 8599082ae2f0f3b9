package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) { os.Exit(machine.Run(m)) }

// harness is a cluster of the servers n1 to n3 and the agent n4.
type harness struct {
	*cluster.Cluster
	t       *testing.T
	ctx     context.Context
	ttl     time.Duration
	via     string // the node that the CLI talks to
	journal string // where daemons record their starts and stops
}

func start(t *testing.T) *harness {
	if testing.Short() {
		t.Skip("runs real processes")
	}
	t.Parallel()
	binary := machine.Program(t, "cmd/supnode")
	ctx, cancel := context.WithTimeout(t.Context(), 3*await.Patience)
	t.Cleanup(cancel)
	h := &harness{t: t, ctx: ctx, via: "n1", journal: filepath.Join(t.TempDir(), "journal")}
	h.ttl = min(machine.Stretch(2*time.Second), 6*time.Second).Round(time.Second)
	var err error
	h.Cluster, err = cluster.New(cluster.Config{
		Binary: binary, Dir: t.TempDir(), Nodes: 4, Servers: 3, FastFailover: "loopback", Allow: []string{"/**"},
		Timing: history.Timing{H: h.ttl / 6, TTL: h.ttl}, ShutdownTimeout: time.Minute,
	})
	h.check(err)
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range h.Names() {
				t.Logf("---- %s\n%s", n, h.Node(n).Tail(15))
			}
		}
		h.check(h.Close())
	})
	h.check(h.Start(ctx))
	return h
}

func (h *harness) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) cli(args string) (string, error) {
	cmd := exec.CommandContext(h.ctx, h.Binary, append(strings.Fields(args), "--addr", h.Node(h.via).Admin)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// expect runs the CLI and checks its success and output.
func (h *harness) expect(success bool, args, want string) {
	h.t.Helper()
	out, err := h.cli(args)
	if h.t.Logf("$ supnode %s\n%s", args, out); success != (err == nil) || !strings.Contains(out, want) {
		h.t.Fatalf("error %v; want success=%t and %q", err, success, want)
	}
}

func (h *harness) startSupervisor(spec sup.Spec) {
	h.t.Helper()
	client := h.Client()
	defer client.Close()
	h.check(client.StartSupervisor(h.ctx, spec, ""))
}

// daemon is a command that prefers a node and takes some time to stop.
func (h *harness) daemon(id sup.ChildID, node sup.NodeName, stopTime time.Duration) sup.ChildSpec {
	script := fmt.Sprintf(`trap 'echo stopping:$0 >> $1; sleep %f; echo stopped:$0 >> $1; exit' TERM
		sleep 1000 & echo started:$0 >> $1; touch $1.$0.$SUPNODE_INCARNATION; wait`, stopTime.Seconds())
	return sup.ChildSpec{
		ID: id, Behavior: sup.ExecBehavior, ShutdownTimeout: new(sup.Of(20 * time.Second)),
		Selector: &sup.Selector{Kind: sup.SelectNode, Node: node, Fallback: sup.SelectLeastLoaded},
		Args: sup.Args(sup.ExecArgs{
			Command: "/bin/sh", Args: []string{"-c", script, string(id), h.journal}, StopSignalTo: sup.StopMain,
			Ready: &sup.Ready{Command: []string{"/bin/sh", "-c", "test -e $1.$0.$SUPNODE_INCARNATION", string(id), h.journal}},
		}),
	}
}

// expectJournal checks what the daemons have recorded since the last call.
func (h *harness) expectJournal(want string) {
	h.t.Helper()
	if got := h.takeJournal(); got != want {
		h.t.Fatalf("journal:\n got %s\nwant %s", got, want)
	}
}

func (h *harness) takeJournal() string {
	text, err := os.ReadFile(h.journal)
	h.check(err)
	h.check(os.Truncate(h.journal, 0))
	return strings.Join(strings.Fields(string(text)), " ")
}

// awaitChild waits until a child has a status and an incarnation above after.
func (h *harness) awaitChild(name string, status sup.Status, after uint64) (c sup.ChildInfo) {
	h.t.Helper()
	client := h.Client(h.via)
	defer client.Close()
	path := "/v1/supervisors/" + strings.Replace(name, "/", "/children/", 1)
	await.Nil(h.t, name+" is "+string(status), func() error {
		c = sup.ChildInfo{}
		if _, err := client.Do(h.ctx, "GET", path, nil, nil, &c, ""); err != nil || c.Status != status || c.Incarnation <= after {
			return fmt.Errorf("%s as %d (%v)", c.Status, c.Incarnation, err)
		}
		return nil
	})
	return c
}

func alive(c sup.ChildInfo) bool { return syscall.Kill(c.PID, 0) == nil }

func (h *harness) awaitExit(c sup.ChildInfo) {
	h.t.Helper()
	await.True(h.t, string(c.ID)+" exits", func() bool { return !alive(c) })
}
