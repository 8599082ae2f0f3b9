package node_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/supnode/supnode/node/identity"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestLocalNodeStartsOnNearlyFullDiskAndWarns(t *testing.T) {
	logged := captureLog(t)
	disk := machine.MountTmpfs(t, t.TempDir()+"/disk", "size=32m")
	writeFile(t, disk+"/filler", strings.Repeat("x", 30<<20))
	wantCount(t, startLocal(t, disk+"/data"), 1)
	awaitText(t, logged, "the disk is nearly full")
}

func TestEmbeddedNodeWarnsUntilUpgrade(t *testing.T) {
	const warning = "call Node.Upgrade"
	logged, dir := captureLog(t), t.TempDir()
	if _, err := exec.LookPath("tar"); err != nil {
		t.Skip("needs tar")
	}
	expect.NoError(t, exec.Command("tar", "-xzf", "../test/upgrade/testdata/data_dir.v3.tar.gz", "-C", dir).Run())
	_, err := identity.Adopt(dir)
	expect.NoError(t, err)
	n, err := startSingle(t, dir)
	expect.NoError(t, err)
	awaitText(t, logged, warning)
	n.Close()
	for range 2 { // only the first warns, and the second Upgrade does nothing
		n := startLocal(t, dir)
		if count := strings.Count(logged(), warning); count != 2 {
			t.Errorf("got %d warnings, want 2:\n%s", count, logged())
		}
		expect.NoError(t, n.Upgrade(t.Context()))
		n.Close()
	}
}
