package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

func TestFilesDoNotDependOnTheUmask(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root to run a command as another user")
	}
	bin, dir, admin := machine.Program(t, "cmd/supnode"), t.TempDir(), machine.Addr()
	config := fmt.Sprintf("node: {name: n1, data_dir: data}\ncluster: {servers: [{name: n1, addr: %q}]}\nadmin: {listen: %q}\n"+
		"exec: {enabled: true, allow: [/bin/cat, /usr/bin/cat], users: [nobody], uploads: uploads}\n", machine.Addr(), admin)
	if err := os.WriteFile(filepath.Join(dir, "node.yaml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	start := exec.Command("sh", "-c", `umask 077; exec "$0" start --config node.yaml`, bin)
	start.Dir = dir
	process.Start(t, start).Ready(admin)
	out, err := exec.Command(bin, "run", "show", "--addr", admin, "--wait", "--dir", "/", "--files", "motd=content:hello",
		"--", "/bin/cat", "${FILES_DIR}/motd").CombinedOutput()
	if err != nil || strings.Contains(string(out), "denied") {
		t.Errorf("%v: %s", err, out)
	}
}
