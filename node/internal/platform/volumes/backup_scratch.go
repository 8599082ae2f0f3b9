package volumes

import (
	"bufio"
	"context"
	"io"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/stream/console"
	sup "github.com/supnode/supnode/supervisor"
)

// A backup command often copies a whole database to a temporary directory, and cannot delete that copy if it is
// killed. A shell in the child therefore owns the command's TMPDIR, and deletes it when its own input ends. The name
// is the same in each attempt, so the next one deletes what a crash has left.

// scratchKeeper prints the directory that it has made. Like /tmp, it is open to a command that changes its user.
const scratchKeeper = `
dir=${TMPDIR:-/tmp}/supnode-backup-$1
rm -rf "$dir"
mkdir -m 1777 "$dir"
trap 'rm -rf "$dir"' EXIT
printf '%s\n' "$dir"
read -r _ || true`

// scratchTimeout bounds the waits for the directory to be made and to be deleted.
const scratchTimeout = 5 * time.Minute

// makeScratch makes a temporary directory in the child, and returns its path there. That is empty if the child has
// no shell or no writable TMPDIR, which a command need not have. The caller must call remove.
func makeScratch(ctx context.Context, q Source, commands Commands) (dir string, remove func()) {
	command := []string{"/bin/sh", "-ec", scratchKeeper, "sh", q.Volumes[0].Copy}
	keeper, err := startGuest(context.WithoutCancel(ctx), q, commands, command)
	if err != nil {
		return "", func() {}
	}
	timeout := time.AfterFunc(scratchTimeout, keeper.kill)
	line, _ := bufio.NewReader(io.LimitReader(keeper.stdout, maxResult)).ReadString('\n') // it is empty after a failure
	timeout.Stop()
	return strings.TrimSuffix(line, "\n"), func() {
		timeout.Reset(scratchTimeout)
		defer timeout.Stop()
		_ = keeper.wait("") // otherwise the next attempt deletes the directory
	}
}

// withTempDir runs programs with a TMPDIR.
type withTempDir struct {
	Commands
	dir string
}

func (c withTempDir) Exec(ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams) (int, error) {
	q.TempDir = c.dir
	return c.Commands.Exec(ctx, k, inc, q, s)
}
