//go:build integration

package docs

import (
	"context"
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	_ "github.com/lib/pq"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func startPostgres(t *testing.T) *sql.DB {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) == 0 {
		t.Skip("needs Debian's postgresql")
	}
	dir, err := os.MkdirTemp("/tmp", "postgres") // another user cannot enter t.TempDir
	expect.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	addr := machine.Addr()
	host, port, _ := net.SplitHostPort(addr)
	const script = `"$0/initdb" -N -A trust -U jobs data > /dev/null; exec "$0/postgres" -D data -F -k "" -h "$1" -p "$2"`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, filepath.Dir(found[0]), host, port)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		const nobody = 65534
		machine.NeedOtherUsers(t)
		expect.NoError(t, os.Chown(dir, nobody, nobody))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it reports the cancellation
	db, err := sql.Open("postgres", "postgres://jobs@"+addr+"/postgres?sslmode=disable")
	expect.NoError(t, err)
	t.Cleanup(func() { db.Close() })
	await.Nil(t, "PostgreSQL accepts connections", db.Ping)
	return db
}

func TestFencingRecipeOutlastsFrozenOwner(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	_, err := db.Exec("CREATE TABLE jobs (name text, token bigint); INSERT INTO jobs VALUES ('sync', 0)")
	expect.NoError(t, err)
	recipe := regexp.MustCompile("ExecContext\\(ctx, `(.*)`").FindAllStringSubmatch(read(t, "../../docs/guides/functions.md"), -1)
	claim := func(token string, wantRows int64) *sql.Tx {
		tx, err := db.BeginTx(t.Context(), nil)
		expect.NoError(t, err)
		var rows int64
		for _, statement := range recipe {
			result, err := tx.ExecContext(ctx, strings.ReplaceAll(statement[1], "$1", token))
			expect.NoError(t, err)
			rows, _ = result.RowsAffected()
		}
		if rows != wantRows {
			t.Fatalf("token %s claimed %d rows, want %d", token, rows, wantRows)
		}
		return tx
	}
	frozen := claim("1", 1)
	expect.NoError(t, claim("2", 1).Commit())
	expect.Error(t, frozen.Commit())
	expect.NoError(t, claim("1", 0).Rollback())
}
