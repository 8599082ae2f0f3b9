//go:build integration

package edges

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// agentOf writes the config file of an agent for a cluster.
func agentOf(t *testing.T, w *testCluster, name, data string) (file, admin string) {
	t.Helper()
	servers := w.serverList(func(n *cluster.Node) string { return n.RPC })
	file, admin = filepath.Join(t.TempDir(), name+".yaml"), machine.Addr()
	put(t, file, fmt.Sprintf("node: {name: %s, data_dir: %s}\ncluster: {servers: %s}\nrpc: {listen: %q}\nadmin: {listen: %q}\n",
		name, data, servers, machine.Addr(), admin))
	return file, admin
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v\n%s", err, out)
	}
}

// A second process waits for a data_dir's lock and then reports its holder. The first keeps
// running.
func TestSecondProcessOnDataDir(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	unharmed := w.undisturbed(t)
	n1 := w.Node("n1")
	again := filepath.Join(t.TempDir(), "again.yaml")
	put(t, again, mustRead(t, n1.File))
	configure(t, again, "admin: {listen: %q}", machine.Addr())
	pid, _ := n1.PID()
	refused(t, again, 1, n1.Data, "in use", fmt.Sprint(pid))
	unharmed()
}

// A data_dir from another cluster is refused with an error that names both clusters.
func TestDataDirOfAnotherCluster(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	unharmed := w.undisturbed(t)
	data := filepath.Join(t.TempDir(), "a1")
	file, admin := agentOf(t, w, "a1", data)
	p := start(t, file)
	p.Ready(admin)
	p.Leaves(syscall.SIGTERM)

	other := newSingleServer(t, "")
	o := start(t, other.file)
	o.Ready(other.admin)
	put(t, file, fmt.Sprintf("node: {name: a1, data_dir: %s}\ncluster: {servers: [{name: n1, addr: %q}]}\nrpc: {listen: %q}\nadmin: {listen: %q}\n",
		data, other.rpc, machine.Addr(), admin))
	refused(t, file, 1, "the data directory "+data+" belongs to cluster ", "but the configured servers belong to cluster ",
		"correct cluster.servers", "node.data_dir")
	o.Leaves(syscall.SIGTERM)

	file, admin = agentOf(t, w, "a1", data) // its own cluster accepts it
	p = start(t, file)
	p.Ready(admin)
	p.Leaves(syscall.SIGTERM)
	unharmed()
}

// A data_dir is refused if it belongs to another node, is not a directory or is writable by others.
func TestDataDirOfAnotherNode(t *testing.T) {
	t.Parallel()
	l := newSingleServer(t, "")
	p := start(t, l.file)
	p.Ready(l.admin)
	p.Leaves(syscall.SIGTERM)
	file := filepath.Join(l.dir, "n2.yaml")
	put(t, file, fmt.Sprintf("node: {name: n2, data_dir: %s}\ncluster: {servers: [{name: n2, addr: %q}]}\nadmin: {listen: %q}\n", l.data, l.rpc, l.admin))
	refused(t, file, 1, "the data directory "+l.data+" belongs to node n1, not n2", "node.data_dir")

	invalidValue := filepath.Join(l.dir, "file")
	put(t, invalidValue, "")
	put(t, file, mustRead(t, l.file))
	configure(t, file, "node: {data_dir: %q}", invalidValue)
	refused(t, file, 1, invalidValue+" is not a directory")

	if err := os.Chmod(l.data, 0o777); err != nil {
		t.Fatal(err)
	}
	refused(t, l.file, 1, l.data+" is writable by other users (mode 0777)", "chmod 700")
	if err := os.Chmod(l.data, 0o700); err != nil {
		t.Fatal(err)
	}
	p = start(t, l.file)
	p.Ready(l.admin)
	p.Leaves(syscall.SIGTERM)
}

// A copied data_dir is refused until it is adopted: two nodes with one identity would each hold the other's votes.
func TestCopiedDataDir(t *testing.T) {
	t.Parallel()
	l := newSingleServer(t, "")
	p := start(t, l.file)
	p.Ready(l.admin)
	p.Leaves(syscall.SIGTERM) // cp fails if a running node renames a temporary file
	copied := filepath.Join(l.dir, "copy")
	copyDir(t, l.data, copied)
	p = start(t, l.file)
	p.Ready(l.admin)
	elsewhere := singleServer{dir: l.dir, file: filepath.Join(l.dir, "copy.yaml"), data: copied, rpc: machine.Addr(), admin: machine.Addr()}
	elsewhere.write(t, elsewhere.file, "")
	refused(t, elsewhere.file, 1, copied+" of node n1 is a copy", "supnode nodes adopt "+copied)

	// A state.db alone, in an empty directory, is a copy as well.
	bare := filepath.Join(l.dir, "bare")
	if err := os.Mkdir(bare, 0o700); err != nil {
		t.Fatal(err)
	}
	copyDir(t, filepath.Join(l.data, "state.db"), filepath.Join(bare, "state.db"))
	elsewhere.data = bare
	elsewhere.write(t, elsewhere.file, "")
	refused(t, elsewhere.file, 1, bare+" of node n1 is a copy")
	p.Leaves(syscall.SIGTERM)

	status, out, output := supnode(t, "node", "adopt", copied)
	if status != 0 {
		t.Fatalf("adopt: %d %s", status, output)
	}
	wantOutput(t, out, "adopted as node n1", "never start a node from the original")
	l.data = copied
	l.write(t, l.file, "")
	p = start(t, l.file)
	p.Ready(l.admin)
	p.Leaves(syscall.SIGTERM)
}

// If part of a data_dir is missing, the node explains the risk and the remedy instead of
// reinitializing it.
func TestIncompleteDataDir(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		lose  string
		words []string
	}{
		"its identity": {"state.db", []string{"state.db is missing", "Put the file back", "supnode servers replace"}},
		"its Raft log": {"raft/raft.db", []string{"raft.db is missing", "could vote twice", "Put the file back"}},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			l := newSingleServer(t, "")
			p := start(t, l.file)
			p.Ready(l.admin)
			p.Leaves(syscall.SIGTERM)
			file := filepath.Join(l.data, c.lose)
			if err := os.Rename(file, file+".away"); err != nil {
				t.Fatal(err)
			}
			refused(t, l.file, 1, c.words...)
			if _, err := os.Stat(file); !os.IsNotExist(err) {
				t.Errorf("%s was recreated: %v", c.lose, err)
			}
			if err := os.Rename(file+".away", file); err != nil {
				t.Fatal(err)
			}
			p = start(t, l.file)
			p.Ready(l.admin)
			p.Leaves(syscall.SIGTERM)
		})
	}
}

func mustRead(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
