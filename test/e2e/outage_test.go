//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// outage is a cluster of the servers n1 to n3 and the agent n4.
type outage struct {
	*harness.Cluster
	ttl     time.Duration
	via     string // the node that the test talks to
	journal string // where daemons record their starts and stops
}

func startOutage(t *testing.T) *outage {
	t.Parallel()
	const ttl = machine.Lease
	h := &outage{ttl: ttl, journal: filepath.Join(t.TempDir(), "journal")}
	h.Cluster = harness.Start(t, harness.Config{Nodes: 4, Servers: 3, Timing: harness.Lease(time.Second, ttl), ShutdownTimeout: time.Minute})
	h.talkTo("n1")
	return h
}

func (h *outage) talkTo(node string) { h.via, h.Shell = node, h.Via(node) }

func (h *outage) startSupervisor(spec sup.Spec) {
	h.Helper()
	h.Must(h.API.StartSupervisor(h.Ctx, spec, ""))
}

// daemon is a command that prefers a node and takes some time to stop.
func (h *outage) daemon(id sup.ChildID, node sup.NodeName, stopTime time.Duration) sup.ChildSpec {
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
func (h *outage) expectJournal(want string) {
	h.Helper()
	if got := h.takeJournal(); got != want {
		h.Fatalf("journal:\n got %s\nwant %s", got, want)
	}
}

func (h *outage) takeJournal() string {
	text, err := os.ReadFile(h.journal)
	h.Must(err)
	h.Must(os.Truncate(h.journal, 0))
	return strings.Join(strings.Fields(string(text)), " ")
}

// awaitChild waits until a child has a status and an incarnation above after.
func (h *outage) awaitChild(name string, status sup.Status, after uint64) (c sup.ChildInfo) {
	h.Helper()
	client := h.Client(h.via)
	defer client.Close()
	path := "/v1/supervisors/" + strings.Replace(name, "/", "/children/", 1)
	await.Nil(h, name+" is "+string(status), func() error {
		c = sup.ChildInfo{}
		if _, err := client.Do(h.Ctx, "GET", path, nil, nil, &c, ""); err != nil || c.Status != status || c.Incarnation <= after {
			return fmt.Errorf("%s as %d (%v)", c.Status, c.Incarnation, err)
		}
		return nil
	})
	return c
}

func alive(c sup.ChildInfo) bool { return syscall.Kill(c.PID, 0) == nil }

func (h *outage) awaitExit(c sup.ChildInfo) {
	h.Helper()
	await.True(h, string(c.ID)+" exits", func() bool { return !alive(c) })
}
