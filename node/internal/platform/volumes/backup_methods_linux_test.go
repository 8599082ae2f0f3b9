package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// localChild runs programs with its variables, and needs no pause.
type localChild []string

func (localChild) Pause(ctx context.Context, _ []sup.Key, _ time.Duration, work func(context.Context) error) error {
	return work(ctx)
}

func (env localChild) Exec(ctx context.Context, _ sup.Key, _ sup.Incarnation, q console.ExecRequest, s console.Streams) (int, error) {
	cmd := exec.CommandContext(ctx, q.Command[0], q.Command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, s.Files[0], s.Files[1], s.Files[2]
	s.Mask.AddCredentials(secret.FindAll(env))
	if q.TempDir != "" {
		cmd.Env = append(cmd.Environ(), "TMPDIR="+q.TempDir)
	}
	if err := cmd.Start(); err != nil {
		return 0, console.StartError(err.Error())
	}
	_ = cmd.Wait()
	return cmd.ProcessState.ExitCode(), ctx.Err()
}

// fakePostgres returns a child whose psql holds a slot in pgdata until its input ends, and saves that input as session.
func fakePostgres(t *testing.T, pgdata string, env ...string) (child localChild, session string) {
	bin := t.TempDir()
	must(t, os.MkdirAll(pgdata+"/pg_wal/archive_status", 0o700))
	must(t, os.WriteFile(pgdata+"/PG_VERSION", make([]byte, 4*chunkSize), 0o600))
	must(t, os.WriteFile(bin+"/psql", []byte(`#!/bin/sh -e
[ "$PGUSER:$PGPASSWORD" = "${LOGIN:-postgres:}" ] || { echo authentication failed >&2; exit 2; }
mkdir -p "$PGDATA/pg_replslot/slot"
echo '{"directory": "/data", "slot": "slot", "tablespaces": '${TABLESPACES:-0}'}'
cat > "$0.input"
rmdir "$PGDATA/pg_replslot/slot"`), 0o755))
	must(t, os.WriteFile(bin+"/pg_basebackup", []byte(`#!/bin/sh -e
tar -cC "$PGDATA" PG_VERSION 2> /dev/null
test -d "$PGDATA/pg_replslot/slot"
exit $STATUS`), 0o755))
	return append(localChild{"PATH=" + bin + ":" + os.Getenv("PATH"), "PGDATA=" + pgdata}, env...), bin + "/psql.input"
}

func TestMethodPostgres(t *testing.T) {
	file := t.TempDir() + "/password"
	must(t, os.WriteFile(file, []byte("a$b\n"), 0o600))
	for env, want := range map[string]string{
		"": "",
		"LOGIN=shop:a$b POSTGRES_USER=shop POSTGRES_PASSWORD=a$b":             "",
		"LOGIN=postgres:a$b POSTGRES_PASSWORD_FILE=" + file:                   "",
		"LOGIN=a:b PGUSER=a PGPASSWORD=b POSTGRES_USER=c POSTGRES_PASSWORD=d": "",
		"LOGIN=other:":          "exit status 2: authentication failed",
		"STATUS=1":              "exit status 1",
		"TABLESPACES=1":         "has tablespaces",
		"PGDATA=" + t.TempDir(): "outside the volume",
	} {
		volume, restored := t.TempDir(), t.TempDir()
		child, _ := fakePostgres(t, volume+"/18/docker", strings.Fields(env)...)
		var archive strings.Builder
		err := dumpPostgres(t.Context(), Source{}, volume, child, &archive)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", env, err, want)
		} else if err == nil {
			_, err = unpack(strings.NewReader(archive.String()), restored)
			if err != nil || !mayHave(restored, "18/docker/PG_VERSION") {
				t.Errorf("%s: the archive lacks the data directory: %v", env, err)
			}
		}
		if mayHave(volume, "18/docker/pg_replslot/slot") {
			t.Errorf("%s: the slot is left", env)
		}
	}
}

func TestUnknownMethodIsRefused(t *testing.T) {
	_, err := writeArchive(t.Context(), Source{Policy: sup.BackupPolicy{Method: "mysql"}}, t.TempDir(), nil, io.Discard)
	if !strings.Contains(fmt.Sprint(err), "does not know the backup method") {
		t.Errorf("got %v", err)
	}
}

func TestStalledBackupFreesItsSpaceWhenTheDiskFills(t *testing.T) {
	for _, method := range []sup.BackupMethod{sup.BackupPause, sup.BackupPostgres} {
		s, v := newStore(machine.MountTmpfs(t, t.TempDir(), "size=4m"), "n1"), fsm.Volume{Key: data}
		_, dir, err := s.stage(v, func(string) error { return nil })
		must(t, err)
		child, session := fakePostgres(t, dir)
		r, w := io.Pipe()
		ended := make(chan error)
		go func() {
			q := Source{Volumes: []fsm.Volume{v}, Policy: sup.BackupPolicy{Method: method}}
			_, err := s.makeArchives(t.Context(), q, []string{dir}, dir, child, []*io.PipeWriter{w})
			w.CloseWithError(err)
			ended <- err
		}()
		_, err = r.Read(make([]byte, 1))
		must(t, err)
		disk, err := diskspace.Measure(dir)
		must(t, err)
		must(t, os.WriteFile(dir+"/table", make([]byte, disk.Free-chunkSize), 0o600))
		if err := <-ended; !errors.Is(err, diskspace.ErrNoSpace) || len(s.staleClones()) > 0 {
			t.Errorf("%s: got %v and the clones %v", method, err, s.staleClones())
		}
		if input, _ := os.ReadFile(session); method == sup.BackupPostgres && !strings.HasSuffix(string(input), releaseWAL) {
			t.Errorf("the WAL was not released: %s", input)
		}
	}
}

func TestRoomIsCheckedForAllDownloadsTogether(t *testing.T) {
	s := newStore(machine.MountTmpfs(t, t.TempDir(), "size=4m"), "n1")
	half := Download{Key: data, Size: 2 << 20}
	must(t, s.checkRoom([]Download{half}))
	if err := s.checkRoom([]Download{half, half}); !errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("got %v", err)
	}
}
