//go:build integration

package containers

import (
	"strings"
	"testing"
)

// pushApp pushes an image whose VOLUME is a link, and which has a health check relative to its WORKDIR.
func (s *sandbox) pushApp() {
	s.Write("root/srv/data/seed", "")
	s.Write("root/app/bin/check", "#!/bin/sh\nexit 0\n")
	s.RunOn("builder", "cd root; ln -s srv/data data; chmod +x app/bin/check")
	s.Push("app", "shop/app:1", "--change 'WORKDIR /app' --change 'VOLUME /data'")
}

func TestImageVolumeIsCoveredThroughALink(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.pushApp()
	h := s.startHosts(1)
	const manifest = "name: shop\nchildren: [{id: db, image: REGISTRY/shop/app:1, volumes: ['data:TARGET']}]"
	for name, target := range map[string]string{"elsewhere.yaml": "/srv/other", "linked.yaml": "/srv/data"} {
		s.Write(name, s.Expand(strings.Replace(manifest, "TARGET", target, 1)))
	}
	h.Refuses("supnode apply elsewhere.yaml", "volumes: [db-data:/data]", "tmpfs: [/data]")
	h.Refuses(s.Expand("supnode run db --image REGISTRY/shop/app:1"), "tmpfs: [/data]")
	h.Run("supnode apply --dry-run linked.yaml")
}

func TestComposeMountChangesNothingElse(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.pushApp()
	h := s.startHosts(1)
	s.Write("shop/app.conf", "title = shop")
	s.Write("shop/assets/photo", strings.Repeat("x", 600<<10))
	s.Write("shop/compose.yaml", s.Expand(`services:
  web:
    image: REGISTRY/shop/app:1
    command: [sh, -c, 'echo "[$$FILES_DIR $$BUNDLE_DIR $${ARCH} $$PWD]" $$(cat /etc/app.conf) $$(ls assets); exec sleep 1000']
    environment: [FILES_DIR=/data/files, BUNDLE_DIR=/gems, ARCH=own]
    healthcheck: {test: [CMD, bin/check]}
    stop_grace_period: 0s
    volumes: ["./app.conf:/etc/app.conf:ro", "./assets:/app/assets:ro"]
`))
	h.Run("supnode apply --watch 0 shop/compose.yaml")
	h.Await("supnode logs shop/web", "[/data/files /gems own /app] title = shop photo")
}
