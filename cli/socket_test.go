package cli_test

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// Local users can reach a node through a Unix socket, authorized by its file mode, with no TCP port
// open.
func TestAdminUnixSocket(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, socket, port := filepath.Join(dir, "n1.yaml"), filepath.Join(dir, "admin.sock"), machine.Addr()
	text := `node: {name: n1, data_dir: data}
cluster: {servers: [{name: n1, addr: "` + port + `"}]}
admin: {listen: "off", socket: admin.sock, socket_mode: "0660"}
exec: {enabled: true, allow: [/bin/*, /usr/**]}
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	left, err := net.Listen("unix", socket) // a stale socket from a killed process
	if err != nil {
		t.Fatal(err)
	}
	left.(*net.UnixListener).SetUnlinkOnClose(false)
	left.Close()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "start", "--config", file)
	cmd.Env = append(os.Environ(), asSupnode+"=1")
	s := &launchedServer{process.Start(t, cmd), server{t, "unix:" + socket, dir}}
	s.Says("node started")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	s.Await("the node to join", func() error {
		if said := s.run(0, "nodes", "list"); !strings.Contains(said, "n1") {
			return errors.New(said)
		}
		return nil
	})
	s.Leaves(syscall.SIGTERM)
	if _, err := os.Stat(socket); err == nil {
		t.Error("the socket is still there")
	}
}
