//go:build integration

package containers

import (
	"strings"
	"testing"
)

const volumesManifest = `name: shop
selector: round_robin
restart_intensity: {exceeded: wait}
children:
  - id: backup
    image: REGISTRY/shop/plain:1
    volumes: ["data:/backup:ro"]
    shutdown_timeout: 0s
    args: [sh, -c, 'until cat ${VOLUME:data}/rows 2> /dev/null; do usleep 100000; done; touch /backup/x; exec sleep 1000']
  - id: db
    after: [backup]
    image: REGISTRY/shop/db:1
    user: app
    volumes: ["data:/link/db", "own:/var/own"]
    shutdown_timeout: 0s
    args:
      - sh
      - -c
      - |
        echo row >> /var/db/rows
        echo "$(wc -l < /var/db/rows) rows, $(cat /var/db/seed /var/own/seed | xargs), $(stat -c %u:%a /var/db /var/own | xargs)"
        exec sleep 1000
`

func TestNamedVolumesGetTheFilesOfTheImage(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("plain", "shop/plain:1", "")
	s.RunOn("builder", `cd root; mkdir -p var/db var/own; echo late > var/db/seed; echo first > var/own/seed; ln -s /var link
		chown -R 1234:1234 var/db var/own; chmod 700 var/db; chmod 750 var/own`)
	s.Push("db", "shop/db:1", "--change 'VOLUME /var/own'")
	h := s.startHosts(3)
	s.Write("shop.yaml", s.Expand(volumesManifest))
	h.Run("supnode apply --watch 0 shop.yaml")
	h.Await("supnode logs shop/db", "1 rows, late first, 1234:700 1234:750")
	h.Await("supnode logs shop/backup", "row", "Read-only file system")
	h.Run("supnode restart shop/db; supnode volumes list")
	h.Await("supnode logs shop/db", "2 rows")

	s.Write("nested.yaml", s.Expand(strings.Replace(volumesManifest, `"own:/var/own"`, `"own:/var/own", "new:/var/own/sub"`, 1)))
	h.Refuses("supnode apply nested.yaml", "in place of a directory of own")
	s.Write("moved.yaml", s.Expand(strings.Replace(volumesManifest, `"own:/var/own"`, `"own:/var"`, 1)))
	h.Refuses("supnode apply --dry-run moved.yaml", "what it wrote to /var/own is no longer there")

	// Users wait until all their volumes are on one node.
	h.Run(`supnode stop shop/db; supnode stop shop/backup
		to=n1; supnode volumes list | grep -qw n1 && to=n2; echo $to > to; supnode volumes move shop/data $to`)
	h.Refuses("supnode restart shop/db", "volume own is on", "volume data is on")
	h.Run("supnode volumes move shop/own $(cat to)")
	h.Run("supnode restart shop/backup; supnode restart shop/db")
	h.Await("supnode logs shop/db", "3 rows, late first, 1234:700 1234:750")
	for _, name := range h.Names() {
		if mounted := s.RunOn(name, "podman image mount"); mounted != "" {
			t.Errorf("%s has left images mounted: %s", name, mounted)
		}
	}
}

func TestImageDoesNotSpoilAVolume(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/srv/data/seed", "")
	s.RunOn("builder", "cd root; mkdir -p run/db var empty; chmod 755 empty; ln -s ../run var/run; ln -s srv/data data")
	s.Push("db", "shop/db:1", "--change 'VOLUME /var/run/db/' --change 'VOLUME /srv' --change 'USER app'")
	h := s.startHosts(1)
	s.Write("shop.yaml", s.Expand(`name: shop
children:
  - id: db
    image: REGISTRY/shop/db:1
    user: "0"
    volumes: ["a:/run/db", "b:/data"]
    restart: transient
    ready: {exit: true} # only a job may leave a VOLUME uncovered
    args: [sh, -ec, 'echo >> /var/run/db/rows; echo >> /srv/data/rows; echo rows $(cat /var/run/db/rows /srv/data/rows | wc -l)']
  - id: app
    image: REGISTRY/shop/db:1
    volumes: ["c:/absent", "d:/empty"]
    tmpfs: [/run/db, /srv]
    shutdown_timeout: 0s
    args: [sh, -ec, 'touch /absent/x /empty/x; echo owners $(stat -c %u:%g /absent /empty); exec sleep 1000']
`))
	h.Run("supnode apply --watch 0 shop.yaml")
	h.Await("supnode logs shop/db", "rows 2")
	h.Run("supnode restart shop/db")
	h.Await("supnode logs shop/db", "rows 4")
	h.Await("supnode logs shop/app", "owners 1234:1234 1234:1234")
}
