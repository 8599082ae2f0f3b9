//go:build integration

package containers

import (
	"os"
	"strings"
	"testing"
)

const optionsManifest = `name: shop
children:
  - id: db
    image: ./db.tar
    init: false
    read_only: true
    no_new_privileges: true
    hostname: db.test
    shm_size: 2MiB
    tmpfs: ["/scratch:size=1m", /cache]
    files: {seed/1.sql: {content: seeded}, hook: {content: "#!/bin/sh\necho ran $0", mode: "755"}}
    volumes: ["${FILES_DIR}/seed:/seed", "${FILES_DIR}/hook:/hook:ro", "VOLUMES:/db"]
    ready: {healthcheck: true}
    init_timeout: 2m
    shutdown_timeout: 0s
    args:
      - sh
      - -c
      - |
        echo "pid=$$ host=$(hostname) $(su app -c 'cat /seed/*') $(test -f /dev/stdin && echo private stdin)"
        /hook; $FILES_DIR/hook
        grep -e /dev/shm -e /scratch /proc/mounts
        touch /file; echo $(grep NoNewPrivs /proc/self/status)
        mkdir -p /db/data; echo row > /db/data/rows; exec sleep 1000
`

// This is the only scenario of the standard suite, so it starts few containers.
func TestContainerOptions(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Build("base", "--change 'VOLUME /db/data' --change 'VOLUME /cache'")
	s.BuildWithHealthcheck("base", "db", `test "$SUPNODE_PROBE" = ready && cp /db/data/rows /db/probed`)
	s.RunOn("builder", "podman save -q -o db.tar db db:second-tag")
	h := s.startHosts(1)
	s.Write("uncovered.yaml", s.Expand(strings.Replace(optionsManifest, ", /cache", "", 1)))
	h.Refuses("supnode apply uncovered.yaml", "keeps data in /cache (VOLUME)")
	s.Write("shop.yaml", s.Expand(optionsManifest))
	h.Run("supnode apply --watch 0 shop.yaml")
	h.Await("supnode logs shop/db", "pid=1 host=db.test seeded private stdin", "size=2048k", "size=1024k",
		"/file: Read-only", "NoNewPrivs: 1",
		"ran /hook", "ran /run/supnode/")
	for _, name := range []string{"volumes/data/rows", "volumes/probed"} {
		if text, err := os.ReadFile(s.Path(name)); string(text) != "row\n" {
			t.Errorf("%s has %q, %v", name, text, err)
		}
	}
	s.Contains(h.Run("supnode apply --dry-run -o json shop.yaml"), `"/db/data"`, `"healthcheck"`, "/db/probed")

	s.Contains(h.Run(`supnode exec shop/db -- sh -c 'kill -KILL $$' || echo "[$?]"`), "[137]")
	s.Contains(h.Run(`{ supnode exec shop/db -- sh -c 'echo started; exec sleep 1000' || echo "[$?]"; } |
		{ read -r started; supnode stop shop/db; cat; }`), "the child has stopped", "[255]")
}

func TestTerminalsSignalsAndMissingPrograms(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	const image = " --image " + registry + "/shop/web:1 "
	s.Contains(h.Run(`supnode run tty --wait --tty`+image+`-- sh -c 'test -t 0 && test -t 1 && echo on a terminal; exit 3' || echo "status $?"`),
		"on a terminal", "status 3")
	s.Contains(h.Run(`supnode run typo --wait --entrypoint /app/migrat`+image+` || echo "[$?]"`), `no program "/app/migrat"`, "[127]")
	h.Refuses("supnode run unchecked --ready-healthcheck"+image, "has no HEALTHCHECK")

	s.Write("trap.sh", `for s in TTIN TSTP; do trap "echo got $s" $s; done; echo trapping; while :; do usleep 50000; done`)
	h.Run(`supnode run workers` + image + `-- sh -c "$(cat trap.sh)"`)
	h.Await("supnode logs workers", "trapping")
	h.Run("supnode children signal workers main TTIN; supnode children signal workers main TSTP")
	h.Await("supnode logs workers", "got TTIN", "got TSTP")

	// conmon would drop the extension. logger exits at once, and is not root.
	s.Write("notify.sh", `ln -s "$NOTIFY_SOCKET" /dev/log; say() { su app -c "logger '
$1
.'"; }; say EXTEND_TIMEOUT_USEC=600000000; sleep 6; say READY=1; exec sleep 1000`)
	h.Run(`supnode run slow --ready-notify --init-timeout 5s` + image + `-- sh -c "$(cat notify.sh)"`)

	h.Run(`supnode run console --tty --shutdown-timeout 1m` + image)
	h.Await("supnode logs console", "serving with defaults")
	h.Run("supnode children stop console main")
	h.Await("supnode logs console", "stopped by USR1")
}
