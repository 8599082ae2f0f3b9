//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// unreliableManifest has a child that crashes while its volume has the file broken, and cannot stop while it has slow.
const unreliableManifest = `name: shop
selector: {node: n3}
restart_intensity: {max_restarts: 1000, exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args: [-c, 'trap "touch stopping; while [ -e slow ]; do sleep 0.1; done; exit" TERM; echo >> starts; until [ -e broken ]; do sleep 0.1; done; exit 1']
    dir: "${VOLUME:pgdata}"
    volumes: [pgdata, wal]
    backoff: {initial: 200ms, max: 200ms}
`

func TestRestoreSurvivesCrashLoopAndLossOfTheLeader(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 3, debianRestic, "")
	h.Write("bin/restic", fmt.Sprintf("#!/bin/sh\nwhile [ $1 = dump ] && [ -e %s ]; do sleep 0.1; done\nexec %s \"$@\"", h.Path("hold"), debianRestic))
	h.StartNodes(h.Names()...)
	home := h.Others(h.AwaitLeader())[0]
	h.Write("shop.yaml", strings.Replace(unreliableManifest, "n3", home, 1))
	h.Run("supnode apply --watch 0 shop.yaml; " + inChild("db", "echo saved > note"))
	h.setUp()
	current := func() string { return fmt.Sprintf("volumes-%s/%[1]s/shop/pgdata/%s", home, h.volume("pgdata").Copy) }
	const restore = "(exec > restore.out 2>&1; supnode volumes restore shop/pgdata --yes || echo has failed) &"

	dir := current()
	h.Run("touch hold; " + restore)
	h.Await("cat restore.out", "downloaded 0")
	h.Run(inChild("db", "rm note starts") + "; touch " + dir + "/broken")
	h.Await("test $(wc -l < " + dir + "/starts) -ge 3")
	h.Run("rm hold")
	h.Await("cat restore.out", "restored shop/pgdata, shop/wal")
	h.awaitBackups()

	dir = current()
	h.Run(inChild("db", "cat note; echo later > note; touch slow"), "saved")
	h.Run(restore)
	h.Await("test -e "+dir+"/stopping; cat restore.out", "stopping the children")
	leader := h.AwaitLeader()
	h.Kill(leader)
	h.Run("rm " + dir + "/slow")
	h.StartNodes(leader)
	h.Await("cat restore.out", "has failed")
	h.Await("test $(wc -l < "+dir+"/starts) -ge 3; "+inChild("db", "cat note"), "later")
	h.Await("! ls volumes-*/*/shop/* | grep staged")
}

func TestLostDataIsNoticedAndSavedAgain(t *testing.T) {
	t.Parallel()
	for name, restic := range map[string]string{"debian": debianRestic, "conda": condaRestic} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newBackupHosts(t, 1, restic, "")
			h.StartNodes(h.Names()...)
			h.deployFiles("pgdata: off, wal: off")
			sum := h.Run(inChild("web", "head -c 9M /dev/urandom > blob; cksum blob"))
			h.setUp()
			broken := h.history("shop/uploads")[0]
			h.Run("find storage/repository/data -size +1M -delete; " + inChild("web", "touch new"))
			h.Refuses("supnode backups run prune", "the repository is damaged")
			h.Await("supnode status", "is damaged", broken.Snapshot[:8])
			h.Await("supnode backups history shop/uploads | sed -n 3p", broken.ID, "(damaged)")
			good := h.history("shop/uploads")[0]

			file := "storage/repository/snapshots/" + broken.Snapshot
			h.Run(fmt.Sprintf("rm -f %s %s/restic/cache/*/snapshots/*/%s; seq 100 > %[1]s", file, h.Node("n1").Data, broken.Snapshot))
			h.Refuses("supnode volumes restore shop/uploads --yes", "cannot read some snapshots", broken.Snapshot[:8])
			h.Run("supnode backups history; supnode backups run state", "cannot read some snapshots")
			h.Run("supnode volumes restore shop/uploads --yes --at "+good.ID+"; "+inChild("web", "cksum blob"), sum)
			h.Run("rm " + file + "; supnode backups run prune")
			h.Await("! supnode status | grep damaged")
		})
	}
}

// subdirectoryManifest has a PostgreSQL with its own user and password, in a subdirectory of its volume.
const subdirectoryManifest = `name: shop
selector: {node: n3, fallback: round_robin}
restart_intensity: {exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args:
      - -ec
      - |
        echo "$POSTGRES_PASSWORD" > password
        [ -e "$PGDATA/PG_VERSION" ] || initdb -N -A password -U shop --pwfile password
        exec postgres -h 127.0.0.1 -k "" -c fsync=off
    dir: "${VOLUME:pgdata}"
    env: {PATH: "%s:/usr/bin:/bin", PGDATA: "${VOLUME:pgdata}/pg", PGHOST: 127.0.0.1, PGPORT: "%s", POSTGRES_USER: shop, POSTGRES_PASSWORD: sesame}
    volumes: [pgdata]
    ready: {command: [%[1]s/pg_isready]}
    stop_signal: SIGINT
    stop_signal_to: main
`

func TestPostgresInASubdirectoryIsRestored(t *testing.T) {
	machine.SkipUnlessRelease(t) // other tests restore Debian's PostgreSQL
	t.Parallel()
	manifest := fmt.Sprintf(subdirectoryManifest, postgresBin(t), freePort())
	h := newBackupHosts(t, 1, debianRestic, databaseUser)
	sql := func(statement string) string {
		return inChild("db", `PGPASSWORD=sesame psql -U shop -d postgres -Atc "`+strings.ReplaceAll(statement, "'", `'\''`)+`"`)
	}
	h.StartNodes(h.Names()...)
	h.Write("shop.yaml", manifest+"backups: {pgdata: postgres}")
	h.Run("supnode apply --watch 0 shop.yaml; " + sql("create table orders as select 4711"))
	h.setUp()

	h.Run("supnode backups run shop/pgdata; " + sql("drop table orders"))
	h.Run(sql("select count(*) || ' slots' from pg_replication_slots"), "0 slots")
	h.Run(inChild("db", "mkdir space") + "; " + sql("create tablespace space location '$PWD/space'"))
	h.Refuses("supnode backups run shop/pgdata", "has tablespaces")
	h.Run("supnode volumes restore --yes shop/pgdata; "+sql("table orders"), "4711")
}
