//go:build integration

package containers

import (
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// proxiedProject is written for Traefik. Its first service can reach only the second, and that one only the third.
const proxiedProject = `
x-common: &common {image: "REGISTRY/shop/web:1", stop_grace_period: 0s, restart: always}
services:
  web:
    <<: *common
    networks: [proxy, front]
    labels:
      traefik.http.routers.web.rule: Host("shop.test")
      traefik.http.services.web.loadbalancer.server.port: 80
  api: {<<: *common, networks: [front, back]}
  db: {<<: *common, networks: [back]}
networks:
  proxy: {external: true}
  front:
  back: {internal: true}
`

const protectingLabels = `
services:
  web:
    labels:
      traefik.http.routers.web.middlewares: staff
      traefik.http.middlewares.staff.basicauth.users: "staff:HASH"
    x-supnode: {route: {tls: "off"}}
`

func TestProjectBehindTraefikKeepsItsPasswordAndItsNetworks(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	s.Write("shop/compose.yaml", s.Expand(proxiedProject))
	h.Refuses("supnode apply shop/compose.yaml", "to everyone", "--route web=shop.test:80", "nothing was changed")

	hash, err := bcrypt.GenerateFromPassword([]byte("hunter2"), bcrypt.MinCost)
	s.Must(err)
	s.Write("shop/staff.yaml", strings.Replace(protectingLabels, "HASH", strings.ReplaceAll(string(hash), "$", "$$"), 1))
	h.Run("supnode apply --watch 0 shop/compose.yaml shop/staff.yaml")
	const visit = "busybox wget -qO- --header 'Host: shop.test' http://"
	h.Await(visit+"staff:hunter2@127.0.0.1", "v1")
	h.Refuses(visit+"127.0.0.1", "401")

	h.fetches("shop", "web", "api", "v1")
	h.fetches("shop", "api", "db", "v1")
	h.fetches("shop", "db", "api", "v1")
	db, err := h.inside("shop", "api", `grep -w db /etc/hosts | cut -d" " -f1`)
	s.Must(err)
	h.Run("exec > /dev/null 2>&1; busybox httpd -f -p 8099 -h root/www &")
	h.Await("busybox wget -qO- 127.0.0.1:8099", "v1")
	h.fetches("shop", "api", "10.88.0.1:8099", "v1")
	for _, c := range [][2]string{{"web", "db"}, {"web", db}, {"db", "10.88.0.1:8099"}} {
		if out, err := h.inside("shop", c[0], "timeout 2 wget -qO- "+c[1]); err == nil {
			t.Errorf("%s reached %s: %s", c[0], c[1], out)
		}
	}
}
