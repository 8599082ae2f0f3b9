//go:build linux

package guardian

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// Only the command's user can open its child socket.
func TestChildSocketPermissions(t *testing.T) {
	uid := uint32(os.Geteuid())
	runs := &wire.Spawn{Env: []string{envIncarnation + "=7"}}
	if user := nobody(); user != nil {
		uid, runs.User = user.Uid, &wire.User{UID: user.Uid, GID: user.Gid}
	}
	d, err := openChildSocket(t.TempDir(), runs, nil, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	path, told := strings.CutPrefix(runs.Env[0], envChildSocket+"=")
	info, err := os.Stat(path)
	if err != nil || !told {
		t.Fatalf("the environment is %q (stat: %v), want %s first, naming an existing socket",
			runs.Env, err, envChildSocket)
	}
	if is := info.Sys().(*syscall.Stat_t); is.Uid != uid || info.Mode().Perm() != 0o600 {
		t.Errorf("socket has owner %d and mode %s, want owner %d and mode 0600", is.Uid, info.Mode(), uid)
	}
}
