//go:build integration

package upgrade

import (
	"os/exec"
	"testing"

	"github.com/supnode/supnode/test/harness"
)

// startWithBackupsOfFormat6 starts a server and an agent on the fixture of the first release that made
// backups. Those of later releases are in the fixtures of TestReleasedDataOpens.
func startWithBackupsOfFormat6(t *testing.T, fixture string) *harness.Cluster {
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs restic")
	}
	c := harness.New(t, harness.Config{Nodes: 2, Servers: 1, Uploads: true, Secrets: true, Volumes: true})
	c.Unpack(fixture, c.Names()...)
	c.StartNodes(c.Names()...)
	c.Shell = c.Via("n1")
	c.Run(setUpBackups) // the repository is now in another directory
	return c
}

// The node has read one volume, and a command has printed the other. They are restored before and after
// the upgrade is finalized.
func TestBackupsOfFormat6AreRestored(t *testing.T) {
	t.Parallel()
	c := startWithBackupsOfFormat6(t, "testdata/backups.v6.tar.gz")
	const contents = `for child in web db; do
		supnode exec shop/$child -- sh -ec 'find . -mindepth 1 -printf "%p %y %m %l\n" | sort; cksum note sub/numbers'
	done`
	saved := c.Await(contents)
	c.Contains(saved, "./link l 777 note", "./note f 640")
	restore := func(volume, backup, child string) {
		t.Helper()
		c.Await("supnode exec shop/" + child + " -- sh -c 'rm -rf sub; echo changed | tee note > added'")
		c.Run("supnode volumes restore --yes shop/" + volume + " --at " + backup)
		if got := c.Await(contents); got != saved {
			t.Errorf("after the restore of %s, the volumes hold:\n%s\nwant:\n%s", volume, got, saved)
		}
	}
	restore("files", "aoxvbaqua4", "web") // by ID, because this version may have made a backup that was due
	c.Run("supnode cluster upgrade")
	restore("rows", "oyfiljtcfo", "db")
}

// The archive has a database at its top, as one of pg_basebackup does, but the volume has it in a
// subdirectory. A child that started on the restored volume would create an empty database.
func TestBackupOfFormat6WithAnotherLayoutIsRefused(t *testing.T) {
	t.Parallel()
	c := startWithBackupsOfFormat6(t, "testdata/layout.v6.tar.gz")
	c.Await("supnode exec shop/db -- cat pg/PG_VERSION", "15")
	const restore = "supnode volumes restore --yes shop/pgdata --at 5mbazifugr"
	c.Refuses(restore+" --node n1", "does not match the layout", "pg/PG_VERSION")

	c.Write("shop.yaml", `name: shop
selector: {node: n2, fallback: round_robin}
children: [{id: db, command: /bin/sleep, args: [1000], dir: "${VOLUME:pgdata}", env: {PGDATA: "${VOLUME:pgdata}/pg"}, volumes: [pgdata]}]
backups: {pgdata: postgres}`)
	const apply = "supnode apply --watch 0 shop.yaml"
	c.Refuses(apply, "supnode cluster upgrade")
	c.Run("supnode cluster upgrade")
	c.Refuses(restore, "does not match the layout", "pg/PG_VERSION")
	c.Run("supnode backups run shop/pgdata", "does not match the volume's layout")
	c.Run(apply)
}
