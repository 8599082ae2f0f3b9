//go:build integration

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// counter prints how often it has started on its volume, and fails if another copy has the volume.
const counter = `#!/bin/sh
exec 9> lock; flock -n 9 || echo twice >> "$1/twice"
echo x >> starts; echo "start $(wc -l < starts) on $SUPNODE_NODE"
trap 'sleep 0.3; exit 0' TERM
touch "$1/ready.$SUPNODE_INCARNATION"
while :; do sleep 0.1 9>&-; done
`

// child returns a counter with a volume, as YAML.
func (h *volumeHosts) child(id, volume, more string) string {
	h.Write("counter", counter)
	return fmt.Sprintf(`{id: %s, command: %s/counter, args: [%[2]s], dir: "${VOLUME:%s}", volumes: [%[3]s],
  ready: {command: [/bin/sh, -c, "test -e %[2]s/ready.$SUPNODE_INCARNATION"]}, %[4]s}`, id, h.Dir, volume, more)
}

func (h *volumeHosts) manifest(children ...string) {
	h.Write("app.yaml", "{name: app, selector: round_robin, restart_intensity: {exceeded: wait}, children: ["+strings.Join(children, ",\n")+"]}")
}

const apply = "supnode apply --watch 0 app.yaml"

func TestChildFollowsItsVolume(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	const idle = `{id: idle, command: /bin/sh, args: [-c, "exec sleep 1000"]}`
	h.manifest(idle, h.child("db", "data", ""))
	h.Run(apply+" --dry-run", "volume app/data is new")
	h.Run(apply, "volume app/data is new")
	first := h.volume("data")
	home, other := string(first.Node), h.Others(string(first.Node))[0]
	h.Run("supnode restart app/db")
	h.Await("supnode logs app/db", "start 2 on "+home)

	h.manifest(h.child("pg", "data", ""))
	h.Refuses(apply, "app/pg would take volume data from app/db")
	h.Run("supnode stop app/db; " + apply + "; test ! -e twice")
	h.Await("supnode logs app/pg", "start 3 on "+home)

	h.manifest(h.child("pg", "typo", ""))
	h.Refuses(apply, "app/typo in place of data", "--new-volumes")
	h.Refuses(apply+" --dry-run", "app/typo in place of data")
	h.Run(apply + " --dry-run --new-volumes")
	h.manifest(h.child("pg", "data", "selector: {node: "+other+"}"))
	h.Refuses(apply, "volume data is on "+home)
	for _, command := range []string{"export app/data", "rm app/data --yes", "move app/data " + other, "import app/data " + other + " /dev/null"} {
		h.Refuses("supnode volumes "+command, "is in use", "app/pg")
	}

	h.Run("supnode stop app/pg; supnode volumes export app/data data.tar; tar -tf data.tar", "./starts")
	h.Refuses("head -c -1024 data.tar | supnode volumes import app/data "+other, "truncated")
	h.Refuses("head -c 50000000 /dev/urandom | supnode volumes import app/data "+other, "invalid tar header")
	h.Refuses("supnode volumes rm app/data", "add --yes")
	h.Refuses("supnode volumes rm app/data "+first.Copy, "add --yes")
	h.Refuses("supnode volumes move app/typo "+other, "No such volume", "app/typo")
	h.Run("supnode volumes move app/data "+other, "on "+other)
	h.Run("supnode volumes list; supnode restart app/pg", "retired")
	h.Await("supnode logs app/pg", "start 4 on "+other)

	// The former copy stays until it is removed.
	moved := h.volume("data")
	h.Run("supnode stop app/pg; supnode volumes bind app/data " + first.Copy + "; supnode restart app/pg")
	h.Await("supnode logs app/pg", "start 4 on "+home)
	h.Run("supnode volumes rm app/data " + moved.Copy)
	h.Await("echo [$(find volumes-"+other+" -type f)]", "[]")

	// An unmounted disk does not become an empty volume.
	h.Run("supnode stop app/pg")
	root := h.Node(home).Volumes()
	h.Must(os.Rename(root, root+".away"))
	h.Must(os.Mkdir(root, 0o711))
	h.Refuses("supnode restart app/pg", "is missing")
	h.Run("supnode volumes list", "blocked", "is missing on "+home)
	h.Await("supnode children list app -o json", "is missing")
	h.Await("supnode status", "critical: volume app/data: copy", "is missing on "+home, "critical: app/pg is down: ")
	h.Run(fmt.Sprintf("mv %s.away/* %[1]s", root))
	h.Await("supnode logs app/pg", "start 5 on "+home)

	h.manifest(h.child("pg", "fresh", ""))
	h.Run(apply + " --new-volumes")
	h.Refuses("supnode rollback app --dry-run", "would get volume app/data in place of fresh")
	h.Refuses("supnode rollback app", "would get volume app/data in place of fresh")
	h.Run("supnode rollback app --allow-data-loss", "warning", "volume app/data in place of fresh")
	h.Run("supnode sup stop app; supnode sup purge app; supnode volumes rm app/fresh --yes")
	h.manifest(h.child("pg", "data", ""))
	h.Run(apply)
	h.Await("supnode logs app/pg", "start 6 on "+home)

	for _, flags := range []string{"-c", "-cz"} {
		h.Run("mkdir -p empty/data; tar "+flags+" -C empty . | supnode volumes import other/data "+other, "the archive has no files")
	}
	if out := h.Run("supnode volumes import other/data " + other + " data.tar"); strings.Contains(out, "no files") {
		t.Error("an archive with files is reported as empty")
	}
}

func TestChildrenThatShareVolumesRunOnOneNode(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	user := func(id, volumes, more string) string {
		return fmt.Sprintf(`{id: %s, command: /bin/sh, args: [-c, "exec sleep 1000"], volumes: [%s], %s}`, id, volumes, more)
	}
	h.manifest(user("a", "x", ""), user("b", "y", ""), user("c", "x, y", ""), user("d", "p", ""), user("e", "p", "selector: {node: n3}"),
		user("f", "q", "selector: {node: n2}"))
	if out := h.Run(apply + "; supnode volumes list; supnode events"); strings.Contains(out, "child_stopped") {
		t.Error("a child was sent to the wrong node first")
	}
	if x, y, p := h.volume("x"), h.volume("y"), h.volume("p"); x.Node != y.Node || p.Node != "n3" || len(x.Copies) != 1 {
		t.Errorf("x: %+v\ny: %+v\np: %+v", x, y, p)
	}
	h.manifest(user("e", "p, q", ""))
	h.Refuses(apply, "volume p is on n3", "volume q is on n2")
	h.manifest(user("e", "p", "count: 1"))
	h.Run("supnode stop app/d; supnode stop app/e; " + apply)
	h.Refuses("supnode scale app/e 2", "cannot have a named volume")
}

func TestRestoredAndRebuiltClustersFindTheCurrentCopy(t *testing.T) {
	machine.SkipUnlessRelease(t) // it takes minutes
	h := startVolumeHosts(t, 1, "")
	restore := func(backup string) {
		h.Kill("n1")
		h.Run("rm -r n1; supnode raft recover n1 --node n1 --yes --from " + backup)
		h.StartNodes("n1")
	}
	h.manifest(h.child("db", "data", "selector: {node: n2, fallback: round_robin}"))
	h.Run(apply + "; supnode snapshot save before")
	h.Run("supnode stop app/db; supnode volumes move app/data n3; supnode restart app/db")
	h.Await("supnode logs app/db", "start 2 on n3")
	current := h.volume("data").Copy

	restore("before")
	h.Await("supnode ps", "several copies")
	h.Run("supnode stop app/db; supnode volumes bind app/data " + current + "; supnode restart app/db")
	h.Await("supnode logs app/db", "start 3 on n3")

	// A rebuilt cluster that has met only the retired copy does not start empty.
	h.Kill(h.Names()...)
	h.Run("rm -r n1 n2 n3 ready.*") // it repeats the numbers of incarnations
	h.StartNodes("n1", "n2")
	h.Refuses(apply, "only the retired copy")
	h.StartNodes("n3")
	h.Run(apply)
	h.Await("supnode logs app/db", "start 4 on n3")

	// After a restore, a node that is down may hide a volume that the backup lacks.
	h.Run("supnode snapshot save later")
	h.manifest(h.child("db", "data", ""), h.child("cache", "more", "selector: {node: n2, fallback: round_robin}"))
	h.Run(apply)
	h.Kill("n2")
	restore("later")
	h.Await("supnode logs app/db", "start 6 on n3")
	h.Refuses(apply, "node n2 may have a copy")
	h.StartNodes("n2")
	h.Run(apply)
	h.Await("supnode logs app/cache", "start 2 on n2")
}

func TestNodesReportTheirCopiesWhenTheyRegister(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.manifest(h.child("db", "data", "selector: {node: n2, fallback: round_robin}"))
	h.Run(apply + "; supnode stop app/db; supnode volumes export app/data | gzip > data.tar.gz")
	old := h.volume("data").Copy
	h.Kill("n2")
	h.Run("supnode volumes import app/data n3 data.tar.gz")
	h.StartNodes("n2")
	h.Await("ls volumes-n2/n2/app/data", old+".retired") // without a start or a listing

	// A rebuilt cluster that has met the holder does not start empty while it is down.
	h.Kill(h.Names()...)
	h.Run("rm -r n1 n2 n3 volumes-n2/n2")
	h.StartNodes(h.Names()...)
	await.True(t, "the copy is adopted", func() bool { return h.volume("data").Node == "n3" })
	h.Kill("n3")
	h.Await("supnode volumes list", "n3 is down")

	// The host comes back under another name.
	h.Run("mv volumes-n3/n3 volumes-n2/n3")
	h.Run("supnode volumes list", "if the node was renamed, rename that directory")
	h.Run("mv volumes-n2/n3 volumes-n2/n2; supnode volumes bind app/data " + h.volume("data").Copy + "; " + apply)
	h.Await("supnode logs app/db", "start 2 on n2")
}

func TestOwnersAndDevicesAreReported(t *testing.T) {
	machine.NeedOtherUsers(t)
	h := startVolumeHosts(t, 1, "users: [root, nobody, daemon]")
	user := func(name string) {
		h.manifest(`{id: db, command: /bin/sh, args: [-ec, "touch ${VOLUME:data}/x; echo wrote; exec sleep 1000"], volumes: [data], user: ` + name + "}")
	}
	user("nobody")
	h.Run(apply)
	h.Await("supnode logs app/db", "wrote")
	user("daemon")
	h.Refuses(apply+" --dry-run", "volume data belongs to user 65534")
	h.Refuses(apply, "volume data belongs to user 65534", "nothing was changed")

	dir := h.volume("data").Copies[0].Path
	if out, err := h.Try("mknod " + dir + "/whiteout c 0 0"); err != nil {
		t.Skip("requires mknod: ", out)
	}
	h.Refuses("supnode stop app/db; supnode volumes export app/data data.tar", dir+"/whiteout is a device")
	h.Run("test ! -e data.tar")
}

func TestKeepChildHoldsItsVolumeUntilItsNodeIsReleased(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.manifest(h.child("db", "data", "on_disconnect: keep, selector: {node: n2, fallback: round_robin}"))
	h.Run(apply + "; supnode stop app/db; supnode volumes export app/data data.tar; supnode restart app/db")
	h.Must(h.Node("n2").Pause())
	h.Await("supnode ps", "disconnected")
	const load = "supnode volumes import app/data n3 data.tar"
	h.Refuses(load, "is in use")
	h.Run("supnode nodes release n2")
	h.Await(load, "on n3")
	h.Await("supnode logs app/db", "start 2 on n3")
	h.Must(h.Node("n2").Resume())
	h.Await("flock -n volumes-n2/n2/app/data/*.retired/lock echo the old copy is free", "is free")
}

func TestScheduledRunsFollowTheirVolume(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.manifest(`{id: dump, command: /bin/sh, args: [-c, "echo $SUPNODE_NODE >> ${VOLUME:data}/runs"], volumes: [data], schedule: {cron: "@yearly"}}`)
	const run = "supnode schedules run app dump --wait"
	h.Run(apply + "; " + run + "; " + run)
	home := string(h.volume("data").Node)
	other := h.Others(home)[0]
	h.Run("supnode volumes move app/data " + other + "; " + run) // it is not placed between runs
	h.Run("supnode volumes export app/data | tar -xO ./runs | xargs", home+" "+home+" "+other)
}
