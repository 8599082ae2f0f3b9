//go:build integration

package upgrade

import (
	"os/exec"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// twoMethods has a volume that the node reads, and one that a command prints.
const twoMethods = `name: shop
children:
  - {id: web, command: /bin/sleep, args: [1000], dir: "${VOLUME:files}", volumes: [files]}
  - {id: db, command: /bin/sleep, args: [1000], dir: "${VOLUME:rows}", volumes: [rows]}
backups:
  files: live
  rows: {command: [/bin/tar, -c, .]}
`

// The backups of the first release that made any are restored before and after the upgrade is
// finalized. Those of later releases are in the fixtures of TestReleasedDataOpens.
func TestBackupsOfFormat6AreRestored(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs restic")
	}
	r := cluster.Releases[5]
	old, now := buildReleased(t, r), machine.Program(t, "cmd/supnode")
	c := one(t, old, r)
	c.StartNodes("n1")
	shell := c.Via("n1")
	inBoth := func(script string) string {
		return "for child in web db; do supnode exec shop/$child -- sh -ec '" + script + "'; done"
	}
	shell.Write("shop.yaml", twoMethods)
	shell.Run("supnode apply --watch 0 shop.yaml")
	shell.Run(inBoth(`mkdir sub; echo "$PWD" > note; seq 100000 > sub/numbers; chmod 640 note; ln -s note link`))
	contents := inBoth(`find . -mindepth 1 -printf "%p %y %m %l\n" | sort; cksum note sub/numbers`)
	saved := shell.Run(contents, "./link l 777 note")
	shell.Run(setUpBackups)
	shell.Run("supnode backups run shop/files; supnode backups run shop/rows")

	c.Terminate("n1")
	c.Node("n1").Binary = now
	c.StartNodes("n1")
	shell = c.Via("n1")
	restore := func(volume, child string) {
		t.Helper()
		shell.Await("supnode exec shop/" + child + " -- sh -c 'rm -rf sub; echo changed | tee note > added'")
		shell.Run("supnode volumes restore --yes shop/" + volume)
		if got := shell.Await(contents); got != saved {
			t.Errorf("after the restore of %s, the volumes hold:\n%s\nwant:\n%s", volume, got, saved)
		}
	}
	restore("files", "web")
	shell.Run("supnode cluster upgrade")
	restore("rows", "db")
}
