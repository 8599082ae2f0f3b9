package edges

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// The ioctls that freeze and thaw a file system. Writes block while it is frozen.
const (
	fifreeze = 0xC0045877
	fithaw   = 0xC0045878
)

// freezable makes dir a file system that can be frozen.
func freezable(t *testing.T, dir string) {
	t.Helper()
	image := filepath.Join(t.TempDir(), "disk")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []string{"truncate -s 100M " + image, "mkfs.ext4 -q " + image, "mount -o loop " + image + " " + dir} {
		if out, err := exec.Command("/bin/sh", "-c", c).CombinedOutput(); err != nil {
			t.Skipf("a disk that hangs needs root, mkfs.ext4 and a loop device: %s: %v: %s", c, err, out)
		}
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

func freeze(t *testing.T, dir string, how uint) {
	t.Helper()
	d, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := unix.IoctlSetInt(int(d.Fd()), how, 0); err != nil {
		t.Fatal(err)
	}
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
	var disk string
	w := startCluster(t, func(name, text string) string {
		if name == "n1" {
			disk = strings.TrimSpace(strings.SplitAfter(strings.SplitAfter(text, "data_dir: ")[1], "\n")[0])
			freezable(t, disk)
		}
		return text
	})
	if status, _, output := supnode(t, "raft", "transfer-leadership", "n1", "--addr", w.url("n2", "")); status != 0 {
		t.Fatal(output)
	}
	unharmed := w.undisturbed(t)
	freeze(t, disk, fifreeze)
	frozen := true
	thaw := func() {
		if frozen {
			frozen = false
			freeze(t, disk, fithaw)
		}
	}
	defer thaw()
	w.outlast(t, "n2")
	unharmed()
	if leader, err := w.Leader(within(t)); err != nil || leader == "n1" {
		t.Errorf("%q leads, %v", leader, err)
	}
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

// Leadership is never transferred to a hung server, even after repeated requests.
func TestLeadershipIsNotOfferedToServerThatHangs(t *testing.T) {
	machine.SkipUnlessLong(t)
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
