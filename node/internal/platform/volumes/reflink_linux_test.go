package volumes

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// noChildren has nothing to pause.
type noChildren struct{ Commands }

func (noChildren) Pause(ctx context.Context, _ []sup.Key, _ time.Duration, work func(context.Context) error) error {
	return work(ctx)
}

func TestCloneWithReflinksNeedsNoRoom(t *testing.T) {
	machine.SkipUnlessLong(t)
	image, root := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	if out, err := exec.Command("sh", "-ec", "truncate -s 300M $0; mkfs.xfs -q $0; mount -o loop $0 $1", image, root).CombinedOutput(); err != nil {
		t.Skipf("needs root, mkfs.xfs and loop devices: %s", out)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(root, syscall.MNT_DETACH)) })
	s, v := newStore(root, "n1"), fsm.Volume{Key: data}
	_, dir, err := s.stage(v, func(dir string) error { return exec.Command("sh", "-c", "yes | head -c 160M > $0/table", dir).Run() })
	must(t, err)
	clones, remove, err := s.clone(t.Context(), Source{Volumes: []fsm.Volume{v}}, []string{dir}, noChildren{})
	defer remove()
	must(t, err, os.WriteFile(dir+"/table", []byte("later"), 0o600))
	must(t, exec.Command("sh", "-c", "yes | head -c 160M | cmp - $0/table", clones[0]).Run())
}
