//go:build integration

package edges

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// startOnDisks starts a cluster whose data directories can be frozen.
func startOnDisks(t *testing.T) (*testCluster, map[string]*machine.Disk) {
	t.Helper()
	disks := map[string]*machine.Disk{}
	w := startCluster(t, func(_ *testCluster, n *cluster.Node) {
		disk, err := machine.MountDisk(n.Data)
		if errors.Is(err, machine.ErrNoDisk) {
			t.Skip(err)
		} else if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := disk.Close(); err != nil {
				t.Error(err)
			}
		})
		disks[n.Name] = disk
	})
	return w, disks
}

// freeze blocks writes until thaw is called or the test ends.
func freeze(t *testing.T, disk *machine.Disk) (thaw func()) {
	t.Helper()
	if err := disk.Freeze(); err != nil {
		t.Fatal(err)
	}
	thaw = func() {
		if err := disk.Thaw(); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(thaw)
	return thaw
}

// transferLeadership makes a server the leader. The cluster declines while the machine's disk is slow.
func (w *testCluster) transferLeadership(t *testing.T, to, through string) {
	t.Helper()
	await.Nil(t, "the disks to allow an election", func() error {
		status, out, output := supnode(t, "raft", "transfer-leadership", to, "--addr", w.url(through, ""))
		tooSlow := strings.Contains(output, "disk") || strings.Contains(output, " within ") || strings.Contains(output, "voters can connect")
		if status == 1 && strings.Contains(output, "leadership transfer failed") && tooSlow {
			return errors.New(output)
		}
		if status != 0 || out != to+" is the leader\n" {
			t.Fatalf("status %d: %s%s", status, out, output)
		}
		return nil
	})
}

// outlast keeps querying the cluster for two lease periods.
func (w *testCluster) outlast(t *testing.T, through string) {
	t.Helper()
	began := time.Now()
	await.True(t, "the cluster to keep serving for two leases", func() bool {
		a, err := try(t.Context(), "GET", w.url(through, "/v1/supervisors/steady?timeout=2s"), "")
		return err == nil && a.status == 200 && time.Since(began) > 2*w.Timing.TTL
	})
}

// A leader with a hung disk transfers leadership. No child stops, and the server catches up when
// its disk recovers.
func TestLeaderWithHungDiskIsReplaced(t *testing.T) {
	t.Parallel()
	w, disks := startOnDisks(t)
	w.transferLeadership(t, "n1", "n2")
	unharmed := w.undisturbed(t)
	thaw := freeze(t, disks["n1"])
	await.True(t, "another server to lead", func() bool {
		leader, err := w.Leader(within(t))
		return err == nil && leader != "n1"
	})
	w.outlast(t, "n2")
	unharmed()
	wantOutput(t, mustRead(t, w.Node("n1").LogFile), "transferred leadership", "a disk write is stalled")
	if a := ask(t, "POST", w.url("n1", "/v1/supervisors"), `{"name": "meanwhile"}`); a.status != 201 {
		t.Errorf("a request through the server whose disk hangs: %d %s", a.status, a.body)
	}
	await.Nil(t, "readyz to report the hung disk", func() error {
		a, err := try(t.Context(), "GET", w.url("n1", "/readyz"), "")
		if err == nil && (a.status != 503 || !strings.Contains(a.body, "stalled: a write to ") || !strings.Contains(a.body, " behind")) {
			err = fmt.Errorf("%d %s", a.status, a.body)
		}
		return err
	})
	thaw()
	await.True(t, "n1 to catch up", func() bool {
		a, err := try(t.Context(), "GET", w.url("n1", "/v1/supervisors/meanwhile?consistency=stale"), "")
		return err == nil && a.status == 200
	})
	unharmed()
}

// Leases and linearizable reads need no disk, and every server reports the stall.
func TestStallOfAllDisksStopsNoChild(t *testing.T) {
	t.Parallel()
	w, disks := startOnDisks(t)
	unharmed := w.undisturbed(t)
	var thaws []func()
	for _, disk := range disks {
		thaws = append(thaws, freeze(t, disk))
	}
	for name := range disks {
		await.True(t, name+" to report the stall", func() bool {
			a, err := try(t.Context(), "GET", w.url(name, "/v1/status"), "")
			return err == nil && strings.Contains(a.body, "its disk has been stalled for ")
		})
	}
	w.outlast(t, "n2")
	unharmed()
	for _, thaw := range thaws {
		thaw()
	}
	if a := ask(t, "POST", w.url("n1", "/v1/supervisors"), `{"name": "afterwards"}`); a.status != 201 {
		t.Errorf("a request after the stall: %d %s", a.status, a.body)
	}
	unharmed()
}

// Leadership is never transferred to a hung server, even after repeated requests.
func TestLeadershipIsNotOfferedToServerThatHangs(t *testing.T) {
	t.Parallel()
	w := startCluster(t, nil)
	leader, err := w.Leader(within(t))
	if err != nil {
		t.Fatal(err)
	}
	others := w.Others(leader)
	unharmed := w.undisturbed(t, leader, others[1])
	if err := w.Node(others[0]).Pause(); err != nil {
		t.Fatal(err)
	}
	defer w.Node(others[0]).Resume()
	for range 2 {
		status, _, output := supnode(t, "raft", "transfer-leadership", others[0], "--addr", w.url(leader, ""))
		if status != 1 {
			t.Errorf("status %d", status)
		}
		wantOutput(t, output, "leadership transfer failed; "+leader, others[0]+" did not answer within ")
	}
	w.outlast(t, others[1])
	unharmed()
	if now, err := w.Leader(within(t)); err != nil || now != leader {
		t.Errorf("%q leads, %v", now, err)
	}
}
