//go:build integration

package e2e

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// databasesManifest has three databases on n3, each with a client that writes only on that node.
// All hosts share their process IDs and the user, so the ID in a restored postmaster.pid may be in use again.
const databasesManifest = `name: shop
selector: {node: n3, fallback: round_robin}
restart_intensity: {exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args: [-ec, '[ -e "$PGDATA/PG_VERSION" ] || initdb -N -A trust -U postgres; rm -f "$PGDATA/postmaster.pid"; exec postgres -h 127.0.0.1 -k ""']
    env: {PATH: "PG_BIN:/usr/bin:/bin", PGDATA: "${VOLUME:pgdata}", PGHOST: 127.0.0.1, PGPORT: "PG_PORT", PGUSER: postgres}
    volumes: [pgdata]
    ready: {command: [PG_BIN/pg_isready]}
    stop_signal: SIGINT
    stop_signal_to: main
    init_timeout: 3m
  - id: maria
    command: /bin/sh
    args:
      - -ec
      - |
        printf '[client]\nhost=127.0.0.1\nport=MARIA_PORT\nprotocol=tcp\nuser=root\n[mysqld]\ndatadir=%s\ninnodb_log_file_size=8M\n' "$PWD" > ~/.my.cnf
        [ -d mysql ] || mariadb-install-db --defaults-file="$HOME/.my.cnf" --auth-root-authentication-method=normal
        exec /usr/sbin/mariadbd --defaults-file="$HOME/.my.cnf" --bind-address=127.0.0.1 --port=MARIA_PORT --socket=@MARIA_PORT --pid-file=pid
    dir: "${VOLUME:mariadb}"
    env: {HOME: "SCRATCH", TMPDIR: "SCRATCH"}
    volumes: [mariadb]
    ready: {command: [/usr/bin/mariadb, -e, select 1]}
    init_timeout: 3m
  - {id: lite, command: /bin/sleep, args: [1000], dir: "${VOLUME:sqlite}", env: {TMPDIR: "SCRATCH", DB: "${VOLUME:sqlite}/app.db"}, volumes: [sqlite]}
`

// A database has a client that reads SQL from its input, and a command that checks its files.
type database struct{ child, volume, client, check, healthy string }

// The first backup of a restored volume runs during its check, so the check must wait for locks too.
var databases = []database{
	{"db", "pgdata", "psql -qAt", "pg_amcheck --install-missing --heapallindexed --all && echo checked", "checked"},
	{"maria", "mariadb", "mariadb -N test", `mariadb -N test -e "check table entries, total extended" | grep -c OK`, "2"},
	{"lite", "sqlite", `sqlite3 -cmd ".timeout 10000" app.db`, `sqlite3 -cmd ".timeout 10000" app.db "pragma integrity_check"`, "ok"},
}

const (
	createTables = "create table entries (n int primary key, pad text); create table total (n int); insert into total values (0);"
	addEntry     = "begin; update total set n = n + 1; insert into entries select n, '%0500d' from total; commit;"
)

func (d database) sql(statements string) string {
	return fmt.Sprintf("echo %q | %s", statements, inChild(d.child, d.client))
}

// entries returns the number of entries, which must agree with their total.
func (h *backupHosts) entries(d database) int {
	h.Helper()
	out := h.Run(d.sql("select n from total where n = (select count(*) from entries);"))
	n, err := strconv.Atoi(out)
	if err != nil {
		h.Fatalf("the tables of %s disagree: %q", d.child, out)
	}
	return n
}

func postgresBin(t *testing.T) string {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) == 0 {
		t.Skip("needs Debian's postgresql")
	}
	return filepath.Dir(found[0])
}

// databaseUser makes commands run as nobody, because PostgreSQL refuses to run as root.
const databaseUser = "users: [nobody]"

func freePort() string {
	_, port, _ := net.SplitHostPort(machine.Addr())
	return port
}

func TestDatabasesSurviveLossOfTheirHost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, restic string
		s3           bool
	}{{"debian-directory", debianRestic, false}, {"conda-directory", condaRestic, false}, {"debian-s3", debianRestic, true}, {"conda-s3", condaRestic, true}} {
		t.Run(c.name, func(t *testing.T) {
			if c.name != "debian-s3" { // other tests use a directory and the recent restic for every change
				machine.SkipUnlessRelease(t)
			}
			t.Parallel()
			requirePrograms(t, "/usr/sbin/mariadbd", "mariadb-backup", "sqlite3")
			bin := postgresBin(t)
			h := newBackupHosts(t, 1, c.restic, databaseUser)
			if c.s3 {
				h.useS3()
			}
			h.loseDatabaseHost(bin)
		})
	}
}

func (h *backupHosts) loseDatabaseHost(bin string) {
	step := func(text string) string { // the page loses n2, and this test n3
		return strings.NewReplacer("release n2", "release n3", "--node n3", "--node n2").Replace(h.step("operating/recovery.md", text))
	}
	h.StartNodes(h.Names()...)
	h.Run("mkdir -m 777 scratch")
	manifest := strings.NewReplacer("PG_BIN", bin, "PG_PORT", freePort(), "MARIA_PORT", freePort(), "SCRATCH", h.Path("scratch")).Replace(databasesManifest)
	// On a busy machine, copying a database can take longer than the default max_pause.
	h.Write("shop.yaml", manifest+"backups: {pgdata: {max_pause: 2m}, mariadb: {max_pause: 2m}, sqlite: {max_pause: 2m}}\n")
	h.Run("supnode apply --watch 0 shop.yaml")
	h.Run(databases[2].sql("pragma journal_mode = wal;"))
	h.Write("load", fmt.Sprintf("#!/bin/sh\nwhile echo %q; do sleep 0.03; done", fmt.Sprintf(addEntry, 0)))
	least := map[string][]int{} // the entries before each backup
	count := func() {
		for _, d := range databases {
			last, n := 0, 0
			if before := least[d.child]; before != nil {
				last = before[len(before)-1]
			}
			await.True(h, d.child+" is being written", func() bool { n = h.entries(d); return n > last })
			least[d.child] = append(least[d.child], n)
		}
	}
	for _, d := range databases {
		h.Run(d.sql(createTables))
		h.Run(fmt.Sprintf("(exec > %s.out 2>&1; %s) &", d.child, inChild(d.child, h.Path("load")+" | "+d.client))) // it ends with n3
	}

	count()
	h.setUp()
	paused := map[string]string{}
	for _, d := range databases {
		paused[d.child] = h.history("shop/" + d.volume)[0].ID
	}
	pgPolicy := regexp.MustCompile(`(?m)^  pgdata: .*\n`).FindString(h.example("guides/backups.md", "method: postgres"))
	recipes := strings.Replace(h.example("guides/backups.md", "mariadb-backup"), "/data/app.db", "$DB", 1)
	h.Write("shop.yaml", manifest+recipes+pgPolicy)
	h.Run("supnode apply --watch 0 shop.yaml")
	count()
	h.Run("supnode backups run", "command")
	count()

	h.destroy("n3")
	h.Await("supnode status", "shop/db")
	h.Run(step("backups history"))
	h.Await(step("nodes release"))
	h.Refuses("supnode volumes restore shop/pgdata --yes", "choose another node with --node")
	h.Run(step("restore shop/pgdata"), "restored shop/pgdata")
	h.Run(step("restore --all"), "restored shop/mariadb, shop/sqlite")
	h.Run(step("supnode ps"))
	verify := func(d database, backup int) {
		h.Helper()
		if n := h.entries(d); n < least[d.child][backup] || backup == 0 && n > least[d.child][1] {
			h.Errorf("backup %d of %s has %d entries; before each backup there were %v", backup, d.child, n, least[d.child])
		}
		h.Run(inChild(d.child, d.check), d.healthy)
	}
	for _, d := range databases {
		verify(d, 1)
		h.Run("supnode volumes restore --yes shop/" + d.volume + " --at " + paused[d.child])
		verify(d, 0)
	}
}
