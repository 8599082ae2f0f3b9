package containers

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/internal/diskspace"
	"github.com/supnode/supnode/internal/hostmem"
	"github.com/supnode/supnode/test/machine"
)

func TestImagesLeaveTheReserveOfTheDisk(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	disk := machine.MountTmpfs(t, "/var/lib/containers/n1", "size=200m")
	s.push("small", "shop/small:1", "")
	s.run("builder", "head -c 190M /dev/zero > root/zeros")
	s.push("big", "shop/big:1", "")
	s.run("builder", "podman save -q -o big.tar big")
	h := s.startHosts(1, steadyLease)
	for _, image := range []string{registry + "/shop/big:1", "./big.tar"} {
		h.refuses("supnode run big --image "+image, "not enough disk space", disk)
		if err := diskspace.Check(disk, 170<<20); err != nil {
			t.Errorf("%s was not removed: %v", image, err)
		}
	}
	h.cli("supnode run small --wait --image " + registry + "/shop/small:1 -- true")
}

func TestOOMKillerPrefersContainers(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	h := s.startHosts(1, steadyLease)
	_, want := hostmem.OOMScores()
	s.contains(h.cli("supnode run job --wait --image "+registry+`/shop/web:1 -- sh -c 'echo "[$(cat /proc/self/oom_score_adj)]"'`), fmt.Sprintf("[%d]", want))
}
