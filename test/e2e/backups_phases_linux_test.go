//go:build integration

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// gatedManifest has a child that cannot stop while the file GATES/stopping exists, and is not ready while
// GATES/starting does.
const gatedManifest = `name: shop
selector: {node: n3, fallback: round_robin}
restart_intensity: {exceeded: wait}
children:
  - id: db
    command: /bin/sh
    args: [-c, 'trap "while [ -e GATES/stopping ]; do sleep 0.1; done; exit" TERM; sleep 1000 & wait']
    ready: {command: [/bin/sh, -c, "test ! -e GATES/starting"], interval: 100ms}
    dir: "${VOLUME:pgdata}"
    volumes: [pgdata]
    backoff: {initial: 200ms, max: 200ms}
  - {id: web, command: /bin/sleep, args: [1000], volumes: [uploads]}
backups: {pgdata: live, uploads: live}
`

// The phases of a restore, with the words by which supnode status shows them.
var restorePhases = []struct{ name, shown string }{
	{"waiting", "waiting"}, {"downloading", "downloaded"}, {"stopping", "stopping the children"}, {"starting", "starting the children"},
}

// gatedRestores holds restores of shop/pgdata in one of their phases. The file note reads "saved" in the backup.
type gatedRestores struct {
	*backupHosts
	backup string
}

func startGatedRestores(t *testing.T, servers int) gatedRestores {
	t.Parallel()
	h := newBackupHosts(t, servers, debianRestic, "")
	h.Write("bin/restic", fmt.Sprintf("#!/bin/sh\nwhile [ $1 = dump ] && [ -e %s ]; do sleep 0.1; done\nexec %s \"$@\"", h.Path("downloading"), debianRestic))
	h.StartNodes(h.Names()...)
	h.Write("shop.yaml", strings.ReplaceAll(gatedManifest, "GATES", h.Path(".")))
	h.Run("supnode apply --watch 0 shop.yaml; " + inChild("db", "echo saved > note"))
	h.setUp()
	return gatedRestores{h, h.history("shop/pgdata")[0].ID}
}

// begin starts a restore, whose process ID is then in restore.pid, and waits until it is held in a phase.
func (h gatedRestores) begin(phase, shown, flags string) {
	h.Helper()
	if phase == "waiting" {
		h.Run("touch downloading; (exec > ahead.out 2>&1; supnode volumes restore shop/uploads --yes) &")
		h.Await("supnode status | grep 'restore .* of shop/uploads'", "downloaded")
	}
	h.Run(fmt.Sprintf(`touch %s; : > restore.out; (exec > restore.out 2>&1; set +e; "$BINARY" volumes restore shop/pgdata --yes --at %s %s &
		echo $! > restore.pid; wait $!; echo exit status $?) &`, phase, h.backup, flags))
	h.Await("supnode status | grep 'restore .* of shop/pgdata'", shown)
}

// finish lets the restore go on. It expects words in its output, and the child to run with a note.
func (h gatedRestores) finish(note string, words ...string) {
	h.Helper()
	h.Run("rm -f waiting downloading stopping starting")
	h.Contains(h.Await("cat restore.out", "exit status"), words...)
	h.Await(inChild("db", "cat note"), note)
	h.Await("supnode status > status.out; ! grep 'restore .* of shop' status.out && ! ls volumes-*/*/shop/* | grep staged")
}

func (h gatedRestores) writeNote() { h.Await(inChild("db", "echo later > note")) }

func TestRestoreIsInterruptedInEachPhase(t *testing.T) {
	h := startGatedRestores(t, 1)
	const interrupt = "kill -INT $(cat restore.pid)"
	for _, phase := range restorePhases {
		h.writeNote()
		h.begin(phase.name, phase.shown, "")
		h.Run(interrupt)
		if phase.name == "starting" {
			h.Await("cat restore.out", "too late")
			h.Refuses("supnode backups cancel", "cannot be cancelled")
			h.finish("saved", "restored shop/pgdata", "exit status 0")
			continue
		}
		h.Await("grep -i cancel restore.out")
		h.finish("later", "was cancelled, so no volume was replaced", "exit status 1")
		switch phase.name {
		case "waiting":
			h.Await("cat ahead.out", "restored shop/uploads")
		case "stopping":
			h.Run("cat restore.out", "starting again: shop/db")
		}
	}

	// A lost connection cancels nothing, but another command does.
	for note, end := range map[string]string{"saved": "true", "later": "supnode backups cancel | grep 'cancelled restore'"} {
		h.writeNote()
		h.begin("downloading", "downloaded", "")
		h.Run("kill -KILL $(cat restore.pid); " + end)
		h.finish(note)
		h.Run(inChild("db", "cat note"), note)
	}
}

func TestLostCopyReturnsInEachPhaseOfARestore(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestRestoreIsInterruptedInEachPhase runs for every change
	h := startGatedRestores(t, 1)
	for _, phase := range restorePhases { // a disk that is unmounted and mounted again takes less time than a host
		h.writeNote()
		dir := h.Path("volumes-n3/n3/shop/pgdata/" + h.volume("pgdata").Copy)
		h.Must(os.Rename(dir, h.Path("unmounted")))
		h.begin(phase.name, phase.shown, "")
		h.Must(os.Rename(h.Path("unmounted"), dir))
		switch phase.name {
		case "waiting":
			h.finish("later", "usable copies have changed", "exit status 1")
		case "starting":
			h.finish("saved", "exit status 0")
			h.Await("cat "+dir+".retired/note", "later")
		default:
			h.finish("later", "is usable again", "exit status 1")
		}
	}

	h.writeNote()
	h.Kill("n3")
	h.Await("supnode nodes release n3")
	h.begin("downloading", "downloaded", "--node n2")
	h.StartNodes("n3")
	h.Await(inChild("db", "echo returned > note"))
	h.finish("returned", "on n3 is usable again", "exit status 1")
}

func TestLeaderChangesInEachPhaseOfARestore(t *testing.T) {
	machine.SkipUnlessRelease(t) // a restore loses its leader in another test too
	h := startGatedRestores(t, 3)
	for _, phase := range restorePhases {
		h.writeNote()
		h.begin(phase.name, phase.shown, "")
		h.Await("supnode raft transfer-leadership")
		h.Await("cat restore.out", "exit status")
		note := "later"
		if phase.name == "starting" {
			note = "saved"
		}
		h.finish(note, "the leader has changed", "exit status 1")
	}
}
