package hostcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/test/expect"
)

func TestNodeIsNotRestartedWhilePeerIsUnreachable(t *testing.T) {
	const ssh = `#!/bin/sh
cat > /dev/null
echo @arch x86_64
case "$*" in
*"n2 connect 127.0.0.1/7101"*) echo cannot connect >&2; exit 1 ;;
*"n2 start"*) echo restarted >&2; exit 1 ;;
esac
`
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	hosts := []provision.Host{{Name: "n1", Address: "127.0.0.1", Port: 7101}, {Name: "n2", Address: "127.0.0.2", Port: 7101}}
	targets, _, err := remote.Options{}.Inspect(t.Context(), &provision.Plan{Dir: dir}, hosts)
	expect.NoError(t, err)
	expect.NoError(t, targets[1].Assign(provision.Change{Node: provision.Node{Host: hosts[1]}, Restart: true, InTurn: true}))

	s := &setup{targets: targets, decision: &provision.Decision{}}
	if err := s.startNodes(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "cannot connect") {
		t.Errorf("got %v", err)
	}
}
