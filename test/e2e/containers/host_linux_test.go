//go:build integration

package containers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/host/hostmem"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestImagesLeaveTheReserveOfTheDisk(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	disk := machine.MountTmpfs(t, "/var/lib/containers/n1", "size=60m")
	s.Push("small", "shop/small:1", "")
	s.RunOn("builder", "head -c 55M /dev/zero > root/zeros")
	s.Push("big", "shop/big:1", "")
	s.RunOn("builder", "podman save -q -o big.tar big")
	h := s.startHosts(1)
	for _, image := range []string{registry + "/shop/big:1", "./big.tar"} {
		h.Refuses("supnode run big --image "+image, "not enough disk space", disk)
		if err := diskspace.Check(disk, 50<<20); err != nil {
			t.Errorf("%s was not removed: %v", image, err)
		}
	}
	h.Run("supnode run small --wait --image " + registry + "/shop/small:1 -- true")
}

func TestUnusedImagesMakeRoomForADeploy(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestEngineResolvesAndCollectsImages removes images for every change
	s := enter(t)
	if s == nil {
		return
	}
	machine.MountTmpfs(t, "/var/lib/containers/n1", "size=60m") // for three images
	s.Build("base", "")
	s.RunOn("builder", "head -c 13M /dev/zero > root/zeros")
	h := s.startHosts(1)
	for _, tag := range []string{"1", "2", "3", "4", "5"} {
		s.Push("v"+tag, "shop/web:"+tag, "")
		s.Write("shop.yaml", "{name: shop, children: [{id: web, shutdown_timeout: 0s, image: "+registry+"/shop/web:"+tag+"}]}")
		h.Run("supnode apply --watch 0 shop.yaml")
	}
	s.StopRegistry() // the previous revision has kept its image
	h.Run("supnode rollback --watch 0 shop")
}

func TestOOMKillerPrefersContainers(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	_, want := hostmem.OOMScores()
	s.Contains(h.Run("supnode run job --wait --image "+registry+`/shop/web:1 -- sh -c 'echo "[$(cat /proc/self/oom_score_adj)]"'`), fmt.Sprintf("[%d]", want))
}

// Images such as PostgreSQL's ask a client with a loopback address for no password.
func TestPublishedClientsAreNotLocal(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/www/cgi-bin/client", "#!/bin/sh\necho; echo from $REMOTE_ADDR")
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	for i, c := range []struct {
		listen string
		local  bool
	}{{"80", false}, {"0.0.0.0:80", false}, {"127.0.0.1:80", false}, {"[::1]:80", true}} {
		h.Run(fmt.Sprintf(`supnode run web%d --image %s/shop/web:1 --port 800%[1]d --container-port 80 --publish 900%[1]d -- httpd -f -p '%[3]s' -h /www`, i, registry, c.listen))
		var body string
		await.Nil(t, "the published port", func() (err error) {
			body, err = harness.Get(fmt.Sprintf("127.0.0.1:900%d/cgi-bin/client", i))
			return err
		})
		if s.Contains(body, "from "); (strings.Contains(body, "127.0.0.1") || strings.Contains(body, "[::1]")) != c.local {
			t.Errorf("a program that listens on %s has a client %s", c.listen, body)
		}
	}
}
