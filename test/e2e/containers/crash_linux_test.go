//go:build integration

package containers

import (
	"io"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

// The route, the private networks, the name server and a mapped port all belong to the node or its proxy.
func TestContainersAndHTTPSSurviveCrashes(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/www/cgi-bin/ask", cgi("wget -qO- db:80"))
	s.Push("v1", "shop/web:1", "")
	s.Write("shop.yaml", s.Expand(`{name: shop, children: [
		{id: db, image: "REGISTRY/shop/web:1"},
		{id: web, image: "REGISTRY/shop/web:1", after: [db], route: {hosts: [shop.example.com], tls: cert}},
		{id: mapped, image: "REGISTRY/shop/web:1", port: 8090, container_port: 80}]}`))
	browser := s.writeExampleCertificate("shop.pem", "127.0.0.1:8441")
	h := &hosts{s.StartHosts(harness.Config{Nodes: 1, Keeper: true, Settings: "routes: {http: '127.0.0.1:8081', https: '127.0.0.1:8441'}"})}
	h.Run("supnode secrets put cert < shop.pem; supnode apply --watch 0 shop.yaml")
	visit := func() error {
		res, err := browser.Get("https://shop.example.com/cgi-bin/ask")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body) // a part of it fails below
		return harness.Lacks(string(body), "v1")
	}
	await.Nil(t, "the route to reach the database", visit)
	const list = "podman ps -a --quiet | sort"
	before := s.RunOn("n1", list)
	h.Run("exec > /dev/null 2>&1; supnode exec shop/db -- sleep 4242 &")
	h.Await("supnode exec shop/db -- ps", "sleep 4242")

	for range 2 {
		s.Must(h.Node("n1").Crash(syscall.SIGKILL))
		h.AwaitReady()
		s.Must(visit())
		h.Run("busybox wget -qO- 127.0.0.1:8090", "v1")
	}
	if after := s.RunOn("n1", list); after != before {
		t.Errorf("the containers were\n%s\nand are now\n%s", before, after)
	}
	h.Await("supnode exec shop/db -- ps > processes; ! grep 4242 processes")
	h.Run("supnode restart --watch 0 shop")
	await.Nil(t, "the route to reach the new containers", visit)
	h.Run("supnode stop shop")
	h.awaitClean()
}

func TestPrivateContainerStartsAcrossACrash(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	s.intercept("podman", `case " $* " in *" run "*) touch $dir/held; until [ -e $dir/go ]; do sleep 0.1; done;; esac`)
	h := &hosts{s.StartHosts(harness.Config{Nodes: 1, Keeper: true})}
	h.Run("exec > /dev/null 2>&1; supnode apply " +
		s.Write("shop.yaml", s.Expand(`{name: shop, children: [{id: web, count: 1, image: "REGISTRY/shop/web:1"}]}`)) + " &")
	s.awaitFile("held")
	s.Must(h.Node("n1").Crash(syscall.SIGKILL))
	h.AwaitReady()
	s.Write("go", "")
	h.Run("supnode wait shop")
	h.Await("supnode logs shop", "serving")
	h.fetches("shop", "web.1", "web:80", "v1")
}
