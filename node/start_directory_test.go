package node_test

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func copyDirectory(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	expect.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func TestLocalNodeOpensCopyWithoutAdoptingIt(t *testing.T) {
	marked := t.TempDir()
	n := startLocal(t, marked)
	wantCount(t, n, 1)
	n.Close()
	copied := copyDirectory(t, marked)
	id, err := identity.Open(t.Context(), identity.Options{Dir: marked})
	expect.NoError(t, err)
	expect.Error(t, id.MarkCopy("another node runs"), "another node runs")
	id.Close()

	for _, dir := range []string{copied, marked} {
		logged := captureLog(t)
		n := startLocal(t, dir)
		wantCount(t, n, 2)
		n.Close()
		awaitText(t, logged, "copied or restored")
		_, err := startSingle(t, dir)
		expect.Error(t, err, "nodes adopt")
		err = node.Adopt(dir)
		expect.NoError(t, err)
		_, err = startSingle(t, dir)
		expect.NoError(t, err)
	}
}

func TestLocalNodeRefusesCopyThatNamesAnAgent(t *testing.T) {
	t.Parallel()
	addrs, dir := machine.Addrs(2), t.TempDir()
	start := func(cfg node.Config) *node.Node {
		cfg.Servers, cfg.Behaviors = []node.Server{{Name: "n1", Addr: addrs[0]}}, actor.NewRegistry()
		cfg.Behaviors.Register(localCounter())
		n, err := node.Start(bounded(t, await.Timeout), cfg)
		expect.NoError(t, err)
		t.Cleanup(func() { n.Close() })
		await.True(t, "the node is ready", func() bool { return n.Ready().Ready })
		return n
	}
	server := start(node.Config{Name: "n1", DataDir: dir, RPC: node.RPCConfig{Listen: addrs[0]}})
	start(node.Config{Name: "a1", DataDir: t.TempDir(), RPC: node.RPCConfig{Listen: addrs[1]}})
	wantCount(t, server, 1)
	expect.NoError(t, server.Close())
	_, err := node.StartLocal(t.Context(), copyDirectory(t, dir), actor.New("counter", func(*actor.Context, struct{}) (int, error) {
		t.Error("a child of the copy has started")
		return 0, nil
	}))
	expect.Error(t, err, "is a copy", "agents")
}

func TestDamagedLocalDirectoryAsksForNoCommand(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startLocal(t, dir).Close()
	expect.NoError(t, os.Remove(filepath.Join(dir, identity.File)))
	_, err := node.StartLocal(t.Context(), dir)
	expect.Error(t, err, "from a backup")
	if strings.Contains(err.Error(), "`supnode") {
		t.Error(err)
	}
}

func TestNodeKeepsFilesOfItsProgram(t *testing.T) {
	t.Parallel()
	for name, refused := range map[string]bool{
		".view-settings": false, "bundles/tmp-upload.js": false,
		"view": true, "crash.txt": true, "stored-tokens.json": true, "raft/snapshots/a.tmp": true, "bundles/" + strings.Repeat("a", 64): true,
	} {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, name), "mine")
		if refused {
			_, err := node.StartLocal(t.Context(), dir)
			expect.Error(t, err, name)
		} else {
			startLocal(t, dir).Close()
		}
		if text, err := os.ReadFile(filepath.Join(dir, name)); string(text) != "mine" {
			t.Errorf("%s holds %q: %v", name, text, err)
		}
	}
}

func TestEmptyCrashFileDoesNotPreventFirstStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir+"/crash.txt", "")
	wantCount(t, startLocal(t, dir), 1)
}

type daemonProcess struct{ inplace.Process }

func (daemonProcess) Inherited() *inplace.Handover { return nil }
func (daemonProcess) RequiresTokens() bool         { return false }

func TestOnlyDaemonStartsWithCopiedBundles(t *testing.T) {
	t.Parallel()
	addr := machine.Addr()
	cfg := node.Config{Name: "n1", DataDir: t.TempDir(), Servers: []node.Server{{Name: "n1", Addr: addr}}, RPC: node.RPCConfig{Listen: addr}}
	writeFile(t, filepath.Join(cfg.DataDir, "bundles", strings.Repeat("a", 64)), "copied")
	_, err := node.Start(t.Context(), cfg)
	expect.Error(t, err, "would overwrite or delete")
	n, err := node.Start(inplace.NewContext(t.Context(), daemonProcess{}), cfg)
	expect.NoError(t, err)
	n.Close()
}

func TestRelativeDirectoryIsResolvedOnce(t *testing.T) {
	root := t.TempDir()
	expect.NoError(t, os.MkdirAll(root+"/deep/target", 0o700))
	expect.NoError(t, os.Symlink("deep/target", root+"/link"))
	t.Chdir(root + "/link")
	n := startLocal(t, "../z")
	wantCount(t, n, 1)
	n.Close()
	wantCount(t, startLocal(t, root+"/z"), 2)
}

func TestDirectoryBelowUnreadableParent(t *testing.T) {
	t.Parallel()
	if os.Geteuid() == 0 {
		t.Skip("needs a user other than root")
	}
	parent := t.TempDir()
	defer os.Chmod(parent, 0o700)
	expect.NoError(t, os.Chmod(parent, 0o300))
	startLocal(t, parent+"/data").Close()
	expect.NoError(t, os.Chmod(parent, 0o600))
	_, err := node.StartLocal(t.Context(), parent+"/data")
	expect.Error(t, err, "chmod +x")
}

func TestOnlyTheNodesOwnDirectoryGetsItsModeBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasState bool
		mode     fs.FileMode
		want     fs.FileMode // 0 if the directory is refused
	}{
		"after fsGroup":        {true, fs.ModeSetgid | 0o770, 0o700},
		"readable by others":   {true, fs.ModeSetgid | 0o775, 0o700},
		"without state":        {false, fs.ModeSetgid | 0o770, 0},
		"without setgid":       {true, 0o770, 0},
		"writable by everyone": {true, fs.ModeSetgid | 0o777, 0},
	} {
		volume := t.TempDir()
		expect.NoError(t, os.Chmod(filepath.Dir(volume), 0o755))
		expect.NoError(t, os.Chmod(volume, 0o755))
		dir := filepath.Join(volume, "state")
		expect.NoError(t, os.Mkdir(dir, 0o700))
		if c.hasState {
			startLocal(t, dir).Close()
		}
		expect.NoError(t, os.Chmod(dir, c.mode))
		n, err := node.StartLocal(t.Context(), dir)
		if err == nil {
			n.Close()
		}
		info, _ := os.Stat(dir)
		if got := info.Mode() &^ fs.ModeDir; got != cmp.Or(c.want, c.mode) || (err == nil) != (c.want != 0) && !hasPrivateParent(volume) {
			t.Errorf("%s: got the mode %s and the error %v", name, got, err)
		}
	}
}

// hasPrivateParent reports whether the temporary directory itself keeps the group out.
func hasPrivateParent(dir string) bool {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode().Perm() == 0o700 {
			return true
		}
	}
	return false
}
