//go:build integration

package e2e

import (
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

const postgresManifest = `name: shop
selector: round_robin
children:
  - id: db
    command: /bin/sh
    args:
      - -ec
      - |
        [ -e "$PGDATA/PG_VERSION" ] || %[1]s/initdb --auth=trust --username=shop
        exec %[1]s/postgres -p %[2]s -h 127.0.0.1 -k ""
    env: {PGDATA: "${VOLUME:pgdata}", RELEASE: %[3]s}
    volumes: [pgdata]
    stop_signal: SIGINT
    stop_signal_to: main
    init_timeout: 3m
    shutdown_timeout: 1m
    backoff: {initial: 200ms, max: 1s}
    ready: {command: [%[1]s/pg_isready, -h, 127.0.0.1, -p, "%[2]s"]}
restart_intensity: {exceeded: wait}
`

func TestPostgreSQLLosesNoRow(t *testing.T) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	users := ""
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		machine.NeedOtherUsers(t)
		users = "users: [nobody, daemon]"
	}
	if _, err := user.Lookup("nobody"); len(found) == 0 || err != nil {
		t.Skip("needs Debian's postgresql and the user nobody")
	}
	h := startVolumeHosts(t, 3, users)
	bin := filepath.Dir(found[0])
	_, port, _ := net.SplitHostPort(machine.Addr())
	sql := func(statement string) string {
		return fmt.Sprintf("%s/psql -h 127.0.0.1 -p %s -U shop -At -c %q postgres", bin, port, statement)
	}
	deploy := func(release string) {
		h.Write("shop.yaml", fmt.Sprintf(postgresManifest, bin, port, release))
		h.Run("supnode apply --watch 0 shop.yaml")
	}
	rows := 0
	// check expects the database on a node with every row so far, and adds more.
	check := func(node string) {
		t.Helper()
		h.Await("supnode ps", "running")
		h.Await(sql("show data_directory"), h.Node(node).Volumes())
		h.Run(sql("select '[' || count(distinct n) || ']' from rows"), fmt.Sprintf("[%d]", rows))
		h.Run(sql(fmt.Sprintf("insert into rows select generate_series(%d, %d)", rows+1, rows+1000)))
		rows += 1000
	}

	deploy("v1")
	h.Run(sql("create table rows (n int)"))
	home := string(h.volume("pgdata").Node)
	others := h.Others(home)
	check(home)

	h.Run("supnode restart shop/db")
	check(home)

	deploy("v2")
	check(home)

	if users != "" { // the rollout is reverted, and the owner stays
		h.Refuses(`sed 's/^    volumes:/    user: daemon\n&/' shop.yaml | supnode apply --watch 0 -`, "volume pgdata belongs to user")
		check(home)
	}

	h.Run("supnode nodes drain " + home)
	h.Await("supnode nodes show "+home, "volume pgdata is on "+home)
	check(home)
	h.Run("supnode restart shop/db")
	check(home)
	h.Run("supnode nodes undrain " + home)

	h.Kill(home)
	h.Await("supnode ps", "volume pgdata is on "+home)
	h.StartNodes(home)
	check(home)

	h.Run("supnode stop shop/db; supnode volumes export shop/pgdata pgdata.tar")
	h.Kill(home)
	h.Run("supnode volumes import shop/pgdata " + others[0] + " pgdata.tar; supnode restart shop/db")
	check(others[0])

	// The former host returns with its outdated copy.
	h.StartNodes(home)
	h.Run("supnode restart shop/db; supnode volumes list", "retired")
	check(others[0])

	h.Run("supnode stop shop/db; supnode volumes move shop/pgdata " + others[1] + "; supnode restart shop/db")
	check(others[1])
}
