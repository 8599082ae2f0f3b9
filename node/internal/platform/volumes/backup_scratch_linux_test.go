package volumes

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/stream/console"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func commandSource(command ...string) Source {
	return Source{Volumes: []fsm.Volume{{Key: data, Copy: "a"}}, Policy: sup.BackupPolicy{Method: sup.BackupCommand, Command: command}}
}

func childWith(env ...string) localChild { return append(env, "PATH="+os.Getenv("PATH")) }

func expectEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, _ := filepath.Glob(dir + "/*"); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestKilledCommandLeavesNoTemporaryFiles(t *testing.T) {
	tmp, began := t.TempDir(), t.TempDir()+"/began"
	must(t, os.MkdirAll(tmp+"/supnode-backup-a/left-by-a-crash", 0o700))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		q := commandSource("sh", "-ec", `test -z "$(ls $TMPDIR)"; touch $(mktemp -d)/copy $0; exec sleep 1000`, began)
		_, err := writeArchive(ctx, q, t.TempDir(), childWith("TMPDIR="+tmp), io.Discard)
		ended <- err
	}()
	await.Nil(t, "the command makes its copy", func() error { _, err := os.Stat(began); return err })
	cancel()
	if err := <-ended; err == nil {
		t.Error("the backup has succeeded")
	}
	expectEmpty(t, tmp)
}

// fullStorage accepts the headers of an archive, but not its data.
type fullStorage struct{}

func (fullStorage) Write(p []byte) (int, error) {
	if len(p) > 2*tarBlock {
		return 0, errors.New("the storage is full")
	}
	return len(p), nil
}

func TestCommandRunsItsTrapAfterAFailedUpload(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/copy", make([]byte, 16*chunkSize), 0o600))
	q := commandSource("sh", "-ec", `trap 'rm $0/copy' EXIT; tar -cC $0 copy`, dir)
	if _, err := writeArchive(t.Context(), q, t.TempDir(), childWith("TMPDIR="+t.TempDir()), fullStorage{}); err == nil {
		t.Error("the backup has succeeded")
	}
	expectEmpty(t, dir)
}

// childWithoutShell is like a distroless image.
type childWithoutShell struct{ localChild }

func (c childWithoutShell) Exec(ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams) (int, error) {
	if q.Command[0] == "/bin/sh" {
		return 0, os.ErrNotExist
	}
	return c.localChild.Exec(ctx, k, inc, q, s)
}

func TestCommandNeedsNeitherShellNorTemporaryDirectory(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", nil, 0o600))
	for _, child := range []Commands{childWithoutShell{childWith()}, childWith("TMPDIR=" + dir + "/missing")} {
		_, err := writeArchive(t.Context(), commandSource("tar", "-cC", dir, "."), dir, child, io.Discard)
		must(t, err)
	}
}

// childWithBundle expands ${ARCH} in the name of a program, as the guardian does.
type childWithBundle struct{ localChild }

func (c childWithBundle) Exec(ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams) (int, error) {
	q.Command = append([]string{strings.ReplaceAll(q.Command[0], "${ARCH}", "ar")}, q.Command[1:]...)
	return c.localChild.Exec(ctx, k, inc, q, s)
}

func TestCommandMayNameItsProgramByArchitecture(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", nil, 0o600))
	_, err := writeArchive(t.Context(), commandSource("t${ARCH}", "-cC", dir, "."), dir, childWithBundle{childWith()}, io.Discard)
	must(t, err)
}

func TestCommandThatNeedsNoSpaceRunsOnANearlyFullDisk(t *testing.T) {
	small, volume := machine.MountTmpfs(t, t.TempDir(), "size=4m"), t.TempDir()
	must(t, os.WriteFile(small+"/logs", make([]byte, 3800<<10), 0o600))
	must(t, os.WriteFile(volume+"/file", nil, 0o600))
	backUp := func(command ...string) error {
		r, w := io.Pipe()
		defer w.Close()
		go io.Copy(io.Discard, r)
		_, err := new(store).makeArchives(t.Context(), commandSource(command...), []string{volume}, small, childWith("TMPDIR="+small), []*io.PipeWriter{w})
		return err
	}
	must(t, backUp("tar", "-cC", volume, "."))
	if err := backUp("sh", "-c", `cat /dev/zero > $0/filler; exec sleep 1000`, small); !errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("a command that fills the disk: got %v", err)
	}
	_ = os.WriteFile(small+"/rest", make([]byte, 1<<20), 0o600) // it fails once no space is left
	must(t, backUp("tar", "-cC", volume, "."))
}

func TestCommandThatFillsADiskIsEnded(t *testing.T) {
	small := machine.MountTmpfs(t, t.TempDir(), "size=4m")
	for _, disk := range []string{"volume", "node", "temporary"} {
		dirs := map[string]string{"volume": t.TempDir(), "node": t.TempDir(), "temporary": t.TempDir()}
		dirs[disk] = small
		_, w := io.Pipe()
		q := commandSource("sh", "-c", `cat /dev/zero > $0/filler; exec sleep 1000`, small)
		_, err := new(store).makeArchives(t.Context(), q, []string{dirs["volume"]}, dirs["node"], childWith("TMPDIR="+dirs["temporary"]), []*io.PipeWriter{w})
		if !errors.Is(err, diskspace.ErrNoSpace) {
			t.Errorf("the disk of the %s directory: got %v", disk, err)
		}
		must(t, os.Remove(small+"/filler"))
		expectEmpty(t, dirs["temporary"])
	}
}

func TestCommandGetsAShellOnlyIfItNeedsOne(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/script", []byte(`tar -cC "$1" .`), 0o700))
	child := childWith("TMPDIR="+t.TempDir(), "path.data="+dir)
	for _, command := range [][]string{
		{"awk", `BEGIN { exit system("tar -cC " ENVIRON["path.data"] " script") }`},
		{dir + "/script", dir},
	} {
		for _, commands := range []Commands{child, likeContainer{child}} {
			_, err := writeArchive(t.Context(), commandSource(command...), dir, commands, io.Discard)
			must(t, err)
		}
	}
}

func TestFailedCommandRunsOnceAndIsMasked(t *testing.T) {
	script := t.TempDir() + "/script"
	must(t, os.WriteFile(script, []byte("#!/bin/sh\necho run >> $1/runs; echo $PASSWORD: exec format error >&2; exit 1"), 0o700))
	child := childWith("TMPDIR="+t.TempDir(), "PASSWORD=hunter2")
	for _, command := range [][]string{{script}, {"sh", script}} {
		dir := t.TempDir()
		_, err := writeArchive(t.Context(), commandSource(append(command, dir)...), dir, child, io.Discard)
		if failure, ok := errors.AsType[*Failure](err); !ok || failure.Output != "[redacted]: exec format error" {
			t.Errorf("%q: got %#v", command, err)
		}
		if runs, _ := os.ReadFile(dir + "/runs"); string(runs) != "run\n" {
			t.Errorf("%q: the runs are %q", command, runs)
		}
	}
}

// likeContainer reports a failed start as a container's runtime does, by a status and a line on stderr.
type likeContainer struct{ Commands }

func (c likeContainer) Exec(ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams) (int, error) {
	status, err := c.Commands.Exec(ctx, k, inc, q, s)
	if errors.As(err, new(console.StartError)) {
		_, err = s.Files[2].WriteString(err.Error() + "\n")
		status = 255
	}
	return status, err
}
