//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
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
  - {id: web, command: /bin/sleep, args: [1000], dir: "${VOLUME:uploads}", volumes: [uploads, thumbnails]}
`

func TestBackupsOfFormat6AreRestoredOrRefused(t *testing.T) {
	machine.SkipUnlessRelease(t) // it compiles an earlier release
	t.Parallel()
	manifest := fmt.Sprintf(subdirectoryManifest, postgresBin(t), freePort())
	release := cluster.Releases[5]
	old, err := machine.BuildOnce(release.Commit, release.Build)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	h := newBackupHosts(t, 1, debianRestic, databaseUser)
	h.Must(err)
	for _, name := range h.Names() {
		h.Node(name).Binary = old
	}
	sql := func(statement string) string {
		return inChild("db", `PGPASSWORD=sesame psql -U shop -d postgres -Atc "`+strings.ReplaceAll(statement, "'", `'\''`)+`"`)
	}
	const apply, restore = "supnode apply --watch 0 shop.yaml", "supnode volumes restore --yes "
	h.StartNodes(h.Names()...)
	h.Write("shop.yaml", manifest+`backups: {pgdata: {command: [/bin/sh, -c, "PGPASSWORD=sesame pg_basebackup -U shop -c fast -Ft -X fetch -D -"]}}`)
	h.Run(apply + "; " + sql("create table orders as select 4711") + "; " + inChild("web", "echo cat > a"))
	h.setUp()
	first := h.history("shop/uploads")[0].ID

	h.Write("shop.yaml", manifest+"backups: {pgdata: postgres}")
	for _, names := range [][]string{{"n1", "n2"}, {"n3"}} { // at first, the node of the volumes has the old release
		for _, name := range names {
			h.Kill(name)
			h.Node(name).Binary = ""
			h.StartNodes(name)
		}
		h.Await(inChild("web", "rm -f a; touch b"))
		h.Await(sql("table orders"), "4711")
		h.Run(restore+"shop/uploads --at "+first+"; "+inChild("web", "cat a"), "cat")
		h.Refuses(apply, "supnode cluster upgrade")
	}
	h.Refuses(restore+"shop/pgdata --node n2", "does not match the layout", "pg/PG_VERSION")
	h.Await("supnode cluster upgrade")
	h.Run("supnode backups run shop/pgdata", "does not match the volume's layout")

	h.Run(apply + "; supnode backups run shop/pgdata; " + sql("drop table orders"))
	h.Run(sql("select count(*) || ' slots' from pg_replication_slots"), "0 slots")
	h.Run(inChild("db", "mkdir space") + "; " + sql("create tablespace space location '$PWD/space'"))
	h.Refuses("supnode backups run shop/pgdata", "has tablespaces")
	h.Run(restore+"shop/pgdata; "+sql("table orders"), "4711")
}
