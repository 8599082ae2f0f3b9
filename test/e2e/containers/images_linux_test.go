//go:build integration

package containers

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

// engine returns an Engine that uses the storage of n1.
func (s *sandbox) engine(stallPoll time.Duration) *podman.Engine {
	s.UseStorage("n1")
	e := podman.New(podman.Config{DataDir: s.Path("."), Allows: func(string) bool { return true }, Log: hclog.NewNullLogger(), StallPoll: stallPoll})
	s.Cleanup(e.Close)
	return e
}

func TestPrunedAndDamagedImagesArePulledAgain(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	image := sup.Image(registry + "/shop/web@" + s.Push("v1", "shop/web:1", ""))
	pullAndRun := func(e *podman.Engine) {
		t.Helper()
		stored, err := e.Pull(t.Context(), image, nil)
		s.Must(err)
		s.Contains(s.RunOn("n1", "podman run --rm --pull=never --cgroups=disabled --network host "+stored.ID+" cat /www/index.html"), "v1")
	}
	e := s.engine(0)
	pullAndRun(e)
	s.RunOn("n1", "podman image prune -af")
	pullAndRun(e)

	// A power loss during a pull leaves empty files, and the image is not in the inventory yet.
	e.Close()
	s.Must(os.Remove(s.Path("images.json")))
	s.RunOn("n1", "truncate -s 0 /var/lib/containers/n1/overlay/*/diff/bin/busybox")
	pullAndRun(s.engine(0))
}

func TestStalledPullEndsAndDelaysNoOther(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	image := sup.Image(s.PrivateRegistry + "/shop/web@" + s.Push("v1", "shop/web:1", ""))
	s.Stall.Store(true)
	e := s.engine(100 * time.Millisecond)
	_, err := e.Pull(t.Context(), image, []byte(login))
	s.Contains(fmt.Sprint(err), "stalled")
	s.Contains(e.Status().Failures[image], "stalled")

	e, stalled := s.engine(time.Second), s.Stalled.Load()
	e.Prefetch(image, []byte(login))
	await.Nil(t, "the next pull to stall", func() error { return harness.Lacks(fmt.Sprint(s.Stalled.Load() > stalled), "true") })
	s.Stall.Store(false)
	_, err = e.Pull(t.Context(), image, []byte(login))
	s.Must(err)
}

func TestChildThatWaitsForAPullShowsWhy(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	s.Write("shop.yaml", fmt.Sprintf(`{name: shop, children: [{id: web, count: 2, image: "%s/shop/web:1", pull_secret: login, shutdown_timeout: 0s}]}`, s.PrivateRegistry))
	h.Run("printf " + login + " | supnode secrets put login; supnode apply --watch 0 shop.yaml")
	h.Run("supnode stop shop/web")
	s.Stall.Store(true)
	// Podman fails if the node removes one of the stopped containers at the same moment.
	s.RunOn("n1", "timeout 60 sh -c 'until podman rmi -af; do sleep 0.1; done'")
	h.Run("$BINARY restart shop/web.1 > /dev/null 2>&1 &")
	h.Await("supnode ps", "waiting for n1 to pull its image")
	s.Stall.Store(false)
	h.Run("supnode sup stop shop")
}

func TestArchivesLoad(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Build("v1", "")
	s.Build("v2", "")
	s.RunOn("builder", `podman save -q --format oci-archive -o oci.tar v1
		podman push -q v2 oci:tags:one; podman push -q v2 oci:tags:two; tar -cf tags.tar -C tags .
		podman push -q v1 oci:tags:three; tar -cf both.tar -C tags .`)
	h := s.startHosts(1)
	s.Contains(h.Run("supnode run oci --wait --image ./oci.tar -- cat /www/index.html"), "v1")
	s.Contains(h.Run("supnode run tags --wait --image ./tags.tar -- cat /www/index.html"), "v2")
	h.Refuses("supnode run both --wait --image ./both.tar", "several images")
}

func TestApplyKeepsRecordedDigests(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	db := s.Push("db1", "shop/db:1", "")
	s.Push("web1", "shop/web:1", "")
	web := s.Push("web2", "shop/web:2", "")
	h := s.startHosts(1)
	apply := func(flags, webFields string) string {
		s.Write("shop.yaml", fmt.Sprintf(`{name: shop, children: [{id: db, image: "%s/shop/db:1", shutdown_timeout: 0s},
  {id: web, shutdown_timeout: 0s, image: %[1]s/shop/web:%s}]}`, registry, webFields))
		return h.Run("supnode apply --watch 0 " + flags + " shop.yaml")
	}
	apply("", "1")
	before, err := h.running("n1")
	s.Must(err)
	s.Push("db2", "shop/db:1", "")
	apply("--keep-images", "2")
	s.StopRegistry()
	apply("--keep-images", "2, env: {A: b}")
	after, err := h.running("n1")
	s.Must(err)
	if after[0].Incarnation != before[0].Incarnation {
		t.Error("the database was restarted")
	}
	s.Contains(string(after[0].Args[0]), db)
	s.Contains(string(after[1].Args[0]), web, `"A":"b"`)
}
