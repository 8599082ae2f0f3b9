//go:build integration

package e2e

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// .ci/install installs the oldest and the newest version that the manual names, and one in between.
var postgresVersions = flag.String("postgres.dirs", "/opt/postgresql-*", "a pattern for the installations of PostgreSQL to back up, oldest first")

// versionManifest has a PostgreSQL from a directory, with a port and a volume.
const versionManifest = `name: shop
restart_intensity: {exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args: [-ec, '[ -e "$PGDATA/PG_VERSION" ] || initdb -N -A trust -U postgres; exec postgres -h 127.0.0.1 -k "" -c fsync=off']
    env: {PATH: "%[1]s/bin:/usr/bin:/bin", PGDATA: "${VOLUME:%[3]s}", PGHOST: 127.0.0.1, PGPORT: "%[2]s", PGUSER: postgres}
    dir: /
    volumes: [%[3]s]
    ready: {command: [%[1]s/bin/pg_isready], interval: 200ms}
    stop_signal: SIGINT
    stop_signal_to: main
  - {id: web, command: /bin/sleep, args: [1000], count: 2}
backups: {%[3]s: postgres}
`

// One database moves through all versions as the guide describes, and is saved and restored in each.
func TestEachPostgresVersionIsRestored(t *testing.T) {
	machine.SkipUnlessRelease(t) // other tests restore Debian's PostgreSQL
	t.Parallel()
	const page = "guides/postgres.md#Move to a new major version"
	dirs, _ := filepath.Glob(*postgresVersions)
	if len(dirs) == 0 {
		t.Skip("needs PostgreSQL from conda-forge in ", *postgresVersions)
	}
	h := newBackupHosts(t, 1, debianRestic, databaseUser)
	h.StartNodes("n1")
	h.Run(h.step("guides/backups.md", "backups setup"))
	sql := func(statement string) string {
		return fmt.Sprintf("supnode exec shop/db -- sh -c 'psql -At' << 'END'\n%s\nEND\n", statement)
	}
	const contents = "select count(*) || ' orders' from orders; select count(*) || ' carts' from carts;"
	for i, dir := range dirs {
		volume := fmt.Sprint("pgdata", i)
		step := func(text string) string {
			return strings.NewReplacer("pgdata18", volume, "supnode apply", "supnode apply --watch 0").Replace(h.step(page, text))
		}
		h.Write("shop.yaml", fmt.Sprintf(versionManifest, dir, freePort(), volume))
		if i == 0 {
			h.Run("cp shop.yaml first.yaml; supnode apply --watch 0 shop.yaml; " + sql("create table orders as select generate_series(1, 1000); create unlogged table carts (n int);"))
		} else {
			h.Run(step("pg_dumpall"))
			h.Run(step("supnode apply"))
			h.Refuses("supnode exec shop/web.1 -- true")
			h.Run(step("backups run") + "supnode exec shop/web.1 -- true")
		}
		h.Run(sql("insert into carts values (1); select version();"+contents), "1000 orders", "1 carts")
		h.Run("supnode backups run shop/" + volume + "; " + sql("drop table orders;"))
		h.Run("supnode volumes restore --yes shop/"+volume+"; "+sql(contents), "1000 orders", "0 carts")
	}
	if len(dirs) > 1 { // the way back
		h.Run("supnode stop shop/db; supnode apply --watch 0 first.yaml; supnode restart shop/db; "+sql(contents), "1000 orders")
	}
}
