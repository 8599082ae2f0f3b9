package volumes

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

func TestVolumesWaitForTheUpgradeOfAMixedCluster(t *testing.T) {
	machine.SkipUnlessLong(t)
	release := cluster.Releases[3] // the last one without volumes
	old, err := machine.BuildOnce(release.Commit, release.Build)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	h := newHosts(t, 1, "")
	for _, name := range []string{"n1", "n3"} {
		h.Node(name).Binary = old
		h.run("sed -i.new '/^  volumes:/d' " + h.Node(name).File)
	}
	upgrade := func(name string) {
		h.kill(name)
		h.run("mv " + h.Node(name).File + ".new " + h.Node(name).File)
		h.Node(name).Binary = ""
		h.start(name)
	}
	h.start(h.Names()...)
	h.manifest(h.child("db", "data", ""))
	throughN2 := "export SUPNODE_ADDR=" + h.Node("n2").Admin + "; "
	for _, next := range []string{"n1", "n3"} {
		h.refuses(throughN2+apply, "supnode cluster upgrade")
		h.refuses(throughN2+"tar -c counter | supnode volumes import app/data n2", "supnode cluster upgrade")
		upgrade(next)
	}
	h.await("supnode cluster upgrade && echo finalized", "finalized")
	h.run(apply)
	h.await("supnode logs app/db", "start 1 on")
}
