//go:build integration

package containers

import (
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// mariadbEntrypoint follows the official image: it begins as root, gives root a password, and creates the user of
// the health check, whose password is only in the data directory.
const mariadbEntrypoint = `#!/bin/sh -e
cd /var/lib/mysql
options="--user=mysql --innodb-log-file-size=8M --skip-networking --skip-name-resolve"
if [ ! -d mysql ]; then
  mariadb-install-db $options --datadir=$PWD --auth-root-authentication-method=normal --skip-test-db
  printf '[mariadb-client]\nuser=healthcheck\npassword=healthy\n' > .my-healthcheck.cnf
  echo "set password for root@localhost = password('$MARIADB_ROOT_PASSWORD');
    create user healthcheck@localhost identified by 'healthy';" > /tmp/first.sql
  options="$options --init-file=/tmp/first.sql"
fi
chown -R mysql .
exec mariadbd $options --datadir=$PWD
`

// recipesImage runs as root, in a directory that is no volume. Its containers must mount /usr.
const recipesImage = `FROM localhost/busybox
ENV PATH=/bin:/usr/bin:/usr/sbin
RUN ln -s usr/lib /lib && ln -s usr/lib64 /lib64 && echo mysql:x:999:999::/:/bin/sh >> /etc/passwd && mkdir -pm 1777 /tmp /run/mysqld
COPY mariadb /
WORKDIR /app
STOPSIGNAL SIGTERM
`

const recipesManifest = `name: shop
restart_intensity: {exceeded: wait}
children:
  - id: maria
    image: REGISTRY/shop/db:1
    args: [/mariadb]
    env: {MARIADB_ROOT_PASSWORD: "open $esame", PATH: "/usr/bin:/usr/sbin:/bin"}
    volumes: ["mariadb:/var/lib/mysql", "/usr:/usr:ro"]
    ready: {command: [mariadb, --defaults-extra-file=/var/lib/mysql/.my-healthcheck.cnf, -e, select 1]}
  - id: lite
    image: REGISTRY/shop/db:1
    args: [sleep, 1000]
    shutdown_timeout: 0s
    volumes: ["sqlite:/data", "/usr:/usr:ro"]
  - id: redis
    image: REGISTRY/shop/db:1
    args: [redis-server, --dir, /data, --port, 0, --unixsocket, /tmp/socket, --appendonly, "yes"]
    volumes: ["redis:/data", "/usr:/usr:ro"]
    ready: {command: [redis-cli, -e, -s, /tmp/socket, dbsize]}
`

func TestBackupRecipesRestoreTheirRows(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestDatabasesSurviveLossOfTheirHost restores these databases for every change
	s := enter(t)
	if s == nil {
		return
	}
	for _, program := range []string{"/usr/sbin/mariadbd", "/usr/bin/mariadb-backup", "/usr/bin/sqlite3", "/usr/bin/redis-server"} {
		if _, err := os.Stat(program); err != nil {
			t.Skip("needs ", program)
		}
	}
	s.Build("busybox", "")
	s.Write("db/mariadb", mariadbEntrypoint)
	s.Write("db/Containerfile", recipesImage)
	s.RunOn("builder", s.Expand("BUILDAH_ISOLATION=chroot podman build -q -t db db; podman push -q db REGISTRY/shop/db:1"))
	h := s.startHostWithCgroup()
	s.Write("shop.yaml", s.Expand(recipesManifest)+s.guideBlock("backups", "backups:\n  mariadb:"))
	h.Run("supnode apply --watch 0 shop.yaml")
	const (
		maria = `supnode exec shop/maria -- mariadb '-popen $esame' -Ne `
		lite  = `supnode exec shop/lite -- sqlite3 -cmd '.timeout 10000' /data/app.db `
		redis = `supnode exec shop/redis -- redis-cli -e -s /tmp/socket `
	)
	h.Run(maria + "'create database app; use app; create table orders as select seq from seq_1_to_101'")
	h.Run(redis + "set orders 103")
	h.setUpBackups()
	h.Refuses("supnode backups run shop/sqlite", "unable to open database")
	h.Run(lite + "'pragma journal_mode = wal; create table orders as select value from generate_series(1, 102)'")
	h.Run("supnode exec shop/lite -- chown app /data /data/app.db; supnode backups run; supnode exec shop/maria -- sh -c '! ls /tmp | grep backup'")

	for _, c := range []struct{ volume, client, mistake, count, want string }{
		{"mariadb", maria, "'drop database app'", "'select count(*) from app.orders'", "101"},
		{"sqlite", lite, "'drop table orders'", "'select count(*) from orders'", "102"},
		{"redis", redis, "del orders", "get orders", "103"},
	} {
		h.Run(c.client + c.mistake + "; supnode volumes restore --yes shop/" + c.volume)
		h.Await(c.client+c.count, c.want) // the first backup of the new copy may be pausing the child
	}
	h.Run("supnode exec shop/lite -- stat -c %U /data/app.db", "app")
}
