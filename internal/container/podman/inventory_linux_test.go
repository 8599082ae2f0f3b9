package podman

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestPowerLossDuringPullLeavesNoPrunedImageVerified(t *testing.T) {
	before, after := t.TempDir(), t.TempDir()
	disk, err := machine.MountDisk(before)
	if errors.Is(err, machine.ErrNoDisk) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	t.Run("pull", func(t *testing.T) { interruptPullAfterPrune(t, before) }) // its end restores PATH
	recovered, err := disk.MountAfterPowerLoss(after)
	if err != nil {
		t.Fatal(err)
	}
	defer recovered.Close()
	wantOnlyPresentVerified(t, after)
}
