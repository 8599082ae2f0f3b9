//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// filesManifest has a child that keeps two volumes equal, and one that serves uploads from a third.
const filesManifest = `name: shop
selector: {node: n3, fallback: round_robin}
restart_intensity: {exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args: [-c, 'while :; do echo x >> "$WAL/log"; echo x >> rows; sleep 0.05; done']
    dir: "${VOLUME:pgdata}"
    env: {WAL: "${VOLUME:wal}"}
    volumes: [pgdata, wal]
    backoff: {initial: 200ms, max: 1s}
  - {id: web, command: /bin/sleep, args: [1000], dir: "${VOLUME:uploads}", volumes: [uploads], backoff: {initial: 200ms, max: 1s}}
`

func (h *backupHosts) deployFiles(policies string) string {
	h.Helper()
	h.Write("shop.yaml", filesManifest+"backups: {"+policies+"}\n")
	return h.Run("supnode apply --watch 0 shop.yaml")
}

func inChild(child, script string) string {
	return fmt.Sprintf("supnode exec shop/%s -- sh -ec '%s'", child, script)
}

func TestBackupSetupExplainsFailures(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 3, debianRestic, "")
	h.StartNodes(h.Names()...)
	h.Write("typo.yaml", filesManifest+"backups: {typo: live}\n")
	h.Refuses("supnode apply typo.yaml", "backups.typo matches no volume")
	h.deployFiles("wal: off")
	if out := h.Await("supnode status", "volume shop/pgdata has no backup", "supnode backups setup"); strings.Contains(out, "shop/wal") {
		t.Error("a volume whose backups are off is reported")
	}
	h.Refuses("supnode backups run", "backups are not set up")

	setup := func(repository, env string) string {
		return fmt.Sprintf("printf '%s' | supnode backups setup %s --env-file -", env, repository)
	}
	h.Refuses(setup(h.repository, "RESTIC_PASSWORD=mistyped"), "RESTIC_PASSWORD is not the password")
	h.Refuses(setup(h.repository, "A=b"), "set RESTIC_PASSWORD")
	h.Refuses(setup(h.repository, `RESTIC_PASSWORD=x\nRESTIC_PASSWORD_COMMAND=true`), "is not allowed")
	h.Refuses(setup("relative", "RESTIC_PASSWORD=x"), "use an absolute path")
	h.Refuses(setup(h.Path("backup.env/below-a-file"), "RESTIC_PASSWORD=x"), "cannot open the repository", "not a directory")
	h.Refuses("echo x | supnode secrets put backup:repository", "invalid secret name")

	other := h.Others(h.AwaitLeader())[0]
	h.Kill(other)
	h.Node(other).Env = []string{"PATH=" + h.Path("nothing")}
	h.StartNodes(other)
	h.Refuses(h.step("guides/backups.md", "backups setup"), "server "+other, "restic is not installed")
	h.Run("supnode backups list", "backups are not set up")

	// The keys of a lost host must be replaceable, whether or not its lease has ended.
	h.Kill(other)
	h.Run(h.step("guides/backups.md", "backups setup"), "outside the cluster")
	h.Await("supnode servers list -o json", `"up": false`)
	h.Await("supnode nodes list | grep "+other, "down")
	h.Run(h.step("guides/backups.md", "backups setup")+"supnode backups run state", "warning: server "+other+" is down")
}

func TestVolumesAreRestoredWithEachMethod(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 1, debianRestic, "")
	h.StartNodes(h.Names()...)
	h.deployFiles("uploads: live")
	h.Run(inChild("db", "echo first > note") + "; " + inChild("web", "mkdir -m 750 img; echo cat > img/a"))
	h.setUp()
	h.Await("supnode status > status.out; ! grep backup status.out") // no problem remains, and the last backup has ended
	first := h.history("shop/pgdata")[0]
	h.Run(inChild("db", "echo second > note") + "; " + h.step("guides/backups.md", "backups run"))
	h.Run(fmt.Sprintf("%s%s\ntar -xOf pgdata.tar ./note", h.pasteVariables("guides/backups.md"),
		strings.Replace(h.step("guides/backups.md", "restic dump"), "SNAPSHOT", first.Snapshot, 1)), "first")

	// The volumes of one child are saved at one moment, and restored together.
	former := h.volume("pgdata").Copy
	h.Refuses("echo no | supnode volumes restore shop/pgdata", "shop/wal: backup", "shop/db will be stopped", "nothing was changed")
	h.Run("supnode stop shop/db; supnode volumes restore shop/wal --yes --at "+first.ID, "restored shop/pgdata, shop/wal", "shop/db is stopped and stays so")
	data, wal := "volumes-n3/n3/shop/pgdata/"+h.volume("pgdata").Copy, "volumes-n3/n3/shop/wal/"+h.volume("wal").Copy
	h.Run(fmt.Sprintf("test $((($(wc -l < %s/log) - $(wc -l < %s/rows)) / 2)) = 0; cat %[2]s/note; supnode restart shop/db", wal, data), "first")
	h.Refuses("supnode volumes rm shop/pgdata "+former, "may hold writes that no backup has")
	h.Run(strings.Replace(h.step("guides/backups.md", "volumes restore"), "2026-01-31T12:00:00Z", first.Time.Format(time.RFC3339Nano), 1), "restored shop/pgdata")

	h.Run(inChild("web", "rm -r img")+"; supnode volumes restore shop/uploads --yes --node n2", "restored shop/uploads")
	h.Run(inChild("web", "cat img/a; echo on $SUPNODE_NODE"), "cat", "on n2")

	// A copy goes to another app, which stays stopped, and leaves its source alone.
	h.Write("staging.yaml", strings.Replace(filesManifest, "shop", "staging", 1)+"backups: {pgdata: off, wal: off, uploads: off}")
	source := h.volume("pgdata").Copy
	h.Run("supnode volumes restore staging/uploads --from shop/uploads --node n3 --yes; supnode apply --watch 0 staging.yaml")
	h.Run("supnode exec staging/web -- cat img/a", "cat")
	h.Run("supnode volumes restore staging/pgdata --from shop/pgdata --yes --at "+first.ID,
		"restored staging/pgdata, staging/wal", "queued mail", "supnode restart staging/db")
	h.Refuses("supnode exec staging/db -- true")
	h.Run("supnode restart staging/db; supnode exec staging/db -- cat note; supnode rm --force staging", "first")
	if got := h.volume("pgdata").Copy; got != source {
		t.Errorf("the source has the copy %s, want %s", got, source)
	}

	// A command's archive is placed under its path. A command that fails leaves no backup.
	h.Run("supnode stop shop/db")
	h.deployFiles(`pgdata: off, wal: off, uploads: {path: img, command: [/bin/sh, -ec, "cd img; test ! -e silent || exit 0; tar -c a; cat input >&2"]}`)
	h.Refuses("supnode backups run shop/uploads", "exit status 1", "input: No such file")
	if out := h.Await("supnode status", "the last backup of volume shop/uploads failed"); strings.Contains(out, "No such file") {
		t.Error("status shows the command's output")
	}
	h.Refuses(inChild("web", "touch img/silent")+"; supnode backups run shop/uploads", "did not print a complete")
	h.Run(inChild("web", "rm img/silent; echo dog > img/a; touch img/input") + "; supnode backups run shop/uploads; supnode volumes restore shop/uploads --yes")
	h.Run(inChild("web", "echo $(stat -c %a img) $(ls img) $(cat img/a)"), "750 a dog")
	h.Refuses("supnode backups run shop/wal", "its backups are off")

	h.Refuses(inChild("web", "rm img/input") + "; supnode backups run shop/uploads")
	h.deployFiles("pgdata: off, wal: off, uploads: off")
	h.Run("! supnode backups list | grep 'exit status'")

	// A child that is pinned to another node does not hold up the restore.
	h.Write("pinned.yaml", "{name: pinned, children: [{id: db, command: /bin/sleep, args: [1000], volumes: [data], selector: {node: n3}}]}")
	h.Run("supnode apply --watch 0 pinned.yaml; supnode backups run pinned/data; supnode volumes restore pinned/data --yes --node n2", "pinned/db is pinned to n3")
	h.Run("sed s/n3/n2/ pinned.yaml | supnode apply --watch 0 -; supnode wait pinned")
	h.Run("supnode exec pinned/db -- printenv SUPNODE_NODE", "n2")

	// The backup of a volume that began empty is not restored by default.
	h.deployFiles("pgdata: off, wal: off")
	h.Run("supnode stop shop/web; supnode volumes rm shop/uploads --yes; supnode restart shop/web; supnode backups run shop/uploads")
	h.Refuses("supnode volumes restore shop/uploads --yes", "began empty", "--at")
}

func TestOldBackupsArePruned(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 1, condaRestic, "")
	h.StartNodes(h.Names()...)
	h.deployFiles("pgdata: off, wal: off, uploads: {keep: 1ms}")
	h.setUp()
	h.Run(inChild("web", "echo kept > note") + "; for i in 1 2 3 4 5 6 7 8 9; do supnode backups run shop/uploads; done; supnode backups run prune")
	all := h.history("shop/uploads")
	if len(all) != 7 && len(all) != 8 { // at midnight, one more is the last of its day
		t.Errorf("%d backups are left", len(all))
	}
	h.Run("supnode volumes restore shop/uploads --yes --at "+all[6].ID+"; "+inChild("web", "cat note"), "kept")
}

func TestClusterIsRebuiltFromRepository(t *testing.T) {
	t.Parallel()
	const page = "operating/recovery.md#Rebuild a cluster from its backups"
	h := newBackupHosts(t, 3, debianRestic, "")
	h.StartNodes(h.Names()...)
	h.Write("app/run", "#!/bin/sh\necho \"token $TOKEN\"; exec sleep 1000\n")
	h.Write("app.yaml", "{name: app, children: [{id: api, bundle: ./app, command: ./run, secrets: {TOKEN: token}}]}")
	h.Run("printf swordfish | supnode secrets put token; supnode apply --watch 0 app.yaml")
	h.setUp()
	h.deployFiles("uploads: live") // the state must be saved again by itself
	h.awaitBackups()
	h.Run(inChild("db", "echo rows > note") + "; " + inChild("web", "echo cat > a") + "; supnode backups run shop/pgdata; supnode backups run shop/uploads")

	h.destroy(h.Names()...)
	files := h.Run("ls storage/repository/snapshots")
	h.Run(h.pasteVariables(page)+h.step(page, "raft recover"), "n1 is the only server")
	h.Must(h.Node("n1").Start())
	h.Await("supnode backups list", "backups are suspended")
	h.Must(h.Node("n2").Start())
	h.Must(h.Node("n3").Start())
	for line := range strings.Lines(h.example(page, "servers replace")) {
		h.Await(line)
	}
	h.Await("supnode nodes list | grep -c ' up'", "3")
	h.Run(h.step(page, "restore --all"), "restored shop/pgdata, shop/uploads, shop/wal")
	h.Run(inChild("db", "cat note")+"; "+inChild("web", "cat a"), "rows", "cat")
	h.Await(`supnode exec app/api -- sh -c 'test $TOKEN = swordfish && test -x run'`)
	h.Run(h.step(page, "restore --all"), "nothing to restore")

	h.Refuses("supnode backups run", "backups are suspended")
	if h.Await("supnode status", "backups are suspended"); h.Run("ls storage/repository/snapshots") != files {
		t.Error("the recovered cluster has written to the repository")
	}
	h.Run(h.step(page, "backups setup"), "Using the existing repository")
	h.awaitBackups()
}
