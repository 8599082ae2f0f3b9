package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
)

// pg_basebackup can print an archive only if it fetches the WAL at its end, and then uses no replication slot.
// A session of psql therefore holds a temporary slot meanwhile, which keeps checkpoints from removing that WAL.
// The server drops the slot with the session, however the backup ends.

// sessionTimeout bounds the waits for psql to answer and to exit.
const sessionTimeout = time.Minute

// postgresClient runs its arguments with the credentials of the official image, unless libpq has its own.
const postgresClient = `
[ ! -r "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ ! -r "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
export PGUSER="${PGUSER:-${POSTGRES_USER:-postgres}}" PGPASSWORD="${PGPASSWORD:-$POSTGRES_PASSWORD}"
export PGDATABASE="${PGDATABASE:-postgres}" PGAPPNAME=supnode-backup
exec "$@" --no-password`

// openSlot creates a temporary slot that reserves WAL at once, and prints a postgresServer. Servers before
// version 14 have no idle_session_timeout.
const openSlot = `set statement_timeout = 0;
select json_build_object(
	'timeout', (select set_config(name, '0', false) from pg_settings where name = 'idle_session_timeout'),
	'directory', current_setting('data_directory'),
	'tablespaces', (select count(*) from pg_tablespace where spcname not in ('pg_default', 'pg_global')),
	'slot', slot_name
) from pg_create_physical_replication_slot('supnode_%s', true, true);
`

// releaseWAL frees the space that the session's slot has taken, without waiting for the next checkpoint.
const releaseWAL = `select pg_drop_replication_slot(slot_name) from pg_replication_slots where active_pid = pg_backend_pid();
checkpoint;
`

// postgresServer is the answer to openSlot.
type postgresServer struct {
	Directory   string // as the child sees it
	Tablespaces int
	Slot        string
}

func postgresCommand(args ...string) []string {
	return append([]string{"/bin/sh", "-ec", postgresClient, "sh"}, args...)
}

// dumpPostgres writes a base backup of the child's server as an archive of the volume in dir.
func dumpPostgres(ctx context.Context, q Source, dir string, commands Commands, w io.Writer) error {
	// The session outlasts ctx, so that it can still release the WAL.
	psql, err := startGuest(context.WithoutCancel(ctx), q, commands, postgresCommand("psql", "-XqAt", "-v", "ON_ERROR_STOP=1"))
	if err != nil {
		return err
	}
	timeout := time.AfterFunc(sessionTimeout, psql.kill)
	defer timeout.Stop()
	what := fmt.Sprintf("psql in %s", q.Child)
	_, _ = fmt.Fprintf(psql.stdin, openSlot, newID()) // without it, there is no answer
	var server postgresServer
	if err := json.NewDecoder(io.LimitReader(psql.stdout, maxResult)).Decode(&server); err != nil {
		if f, ok := errors.AsType[*Failure](psql.wait(what)); ok {
			return f
		}
		return &Failure{Cause: what + " did not describe the server", Output: err.Error()}
	}
	timeout.Stop()

	q.Policy.Command = postgresCommand("pg_basebackup", "--checkpoint=fast", "--format=tar", "--wal-method=fetch", "--pgdata=-")
	q.Policy.Path, err = server.locate(dir, q.Policy.Path)
	if err == nil {
		_, err = dump(ctx, q, dir, commands, w)
	}
	if diskspace.IsShort(dir) {
		_, _ = io.WriteString(psql.stdin, releaseWAL)
	}
	timeout.Reset(sessionTimeout)
	_ = psql.wait(what) // if the slot was lost too early, pg_basebackup has failed
	return err
}

// locate returns the server's data directory within the volume in dir. If path is set, it must be that one. The
// directory of the slot proves that these are the files of this server, whatever the child's mounts and links are.
func (p postgresServer) locate(dir, path string) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", err
	}
	defer root.Close()
	var candidates []string
	for _, marker := range findDatabases(root) {
		candidates = append(candidates, filepath.Dir(marker))
	}
	for rest := p.Directory; rest != ""; {
		_, rest, _ = strings.Cut(rest, "/")
		candidates = append(candidates, filepath.Clean(rest))
	}
	i := slices.IndexFunc(candidates, func(data string) bool { return exists(root, data, "pg_replslot", p.Slot) })
	switch {
	case p.Tablespaces > 0:
		return "", errors.New("the server has tablespaces, which the method postgres cannot save; use the method pause")
	case i < 0:
		return "", &Failure{
			Cause:  "the server's data directory is outside the volume; correct PGDATA or the volume's mount",
			Output: p.Directory,
		}
	case !exists(root, candidates[i], "pg_wal", "archive_status"):
		return "", errors.New("the server's pg_wal is a link or a mount, which the method postgres cannot restore; use the method pause")
	case path != "" && filepath.Clean(path) != candidates[i]:
		return "", &Failure{Cause: "the path of the backup policy is not the server's data directory; remove it", Output: p.Directory}
	}
	return candidates[i], nil
}
