//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

func TestVolumesWaitForTheUpgradeOfAMixedCluster(t *testing.T) {
	machine.SkipUnlessRelease(t)   // it compiles an earlier release
	release := cluster.Releases[3] // the last one without volumes
	old, err := machine.BuildOnce(release.Commit, release.Build)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	h := newVolumeHosts(t, 1, "")
	for _, name := range []string{"n1", "n3"} {
		h.Node(name).Binary = old
		h.Must(h.Node(name).Configure("exec: {volumes: null}"))
	}
	upgrade := func(name string) {
		h.Kill(name)
		h.Must(h.Node(name).Configure(fmt.Sprintf("exec: {volumes: %q}", h.Node(name).Volumes())))
		h.Node(name).Binary = ""
		h.StartNodes(name)
	}
	h.StartNodes(h.Names()...)
	h.manifest(h.child("db", "data", ""))
	throughN2 := "export SUPNODE_ADDR=" + h.Node("n2").Admin + "; "
	for _, next := range []string{"n1", "n3"} {
		h.Refuses(throughN2+apply, "supnode cluster upgrade")
		h.Refuses(throughN2+"tar -c counter | supnode volumes import app/data n2", "supnode cluster upgrade")
		upgrade(next)
	}
	h.Await("supnode cluster upgrade && echo finalized", "finalized")
	h.Run(apply)
	h.Await("supnode logs app/db", "start 1 on")
}
