package node_test

import (
	"io"
	"log/slog"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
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

const upgradeWarning = "call Node.Upgrade"

// olderDataDir returns a data directory of an earlier release.
func olderDataDir(t *testing.T) string {
	dir := t.TempDir()
	if _, err := exec.LookPath("tar"); err != nil {
		t.Skip("needs tar")
	}
	expect.NoError(t, exec.Command("tar", "-xzf", "../test/upgrade/testdata/data_dir.v3.tar.gz", "-C", dir).Run())
	err := node.Adopt(dir)
	expect.NoError(t, err)
	return dir
}

func TestEmbeddedNodeWarnsUntilUpgrade(t *testing.T) {
	logged, dir := captureLog(t), olderDataDir(t)
	n, err := startSingle(t, dir)
	expect.NoError(t, err)
	awaitText(t, logged, upgradeWarning)
	n.Close()
	for range 2 { // only the first warns, and the second Upgrade does nothing
		n := startLocal(t, dir)
		if count := strings.Count(logged(), upgradeWarning); count != 2 {
			t.Errorf("got %d warnings, want 2:\n%s", count, logged())
		}
		expect.NoError(t, n.Upgrade(t.Context()))
		n.Close()
	}
}

func TestApplyDoesNotWaitForTheUpgradeWarning(t *testing.T) {
	captureLog(t) // restores the default logger
	var blocked, applied atomic.Bool
	block := func(_ []string, a slog.Attr) slog.Attr {
		if strings.Contains(a.Value.String(), upgradeWarning) {
			blocked.Store(true)
			<-t.Context().Done()
		}
		return a
	}
	slog.SetDefault(slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: block})))
	n, err := startSingle(t, olderDataDir(t))
	expect.NoError(t, err)
	await.True(t, "the logger blocks", blocked.Load)
	go func() { // it ends with the test
		_, err := n.ApplyManifest(t.Context(), sup.Spec{Name: "added"})
		applied.Store(err == nil)
	}()
	await.True(t, "the apply succeeds", applied.Load)
}
