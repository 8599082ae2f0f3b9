package containers

import (
	"os"
	"testing"
)

const optionsManifest = `name: shop
children:
  - id: db
    image: ./db.tar
    init: false
    hostname: db.test
    shm_size: 2MiB
    tmpfs: ["/scratch:size=1m"]
    files: {seed/1.sql: {content: seeded}}
    volumes: ["${FILES_DIR}/seed:/seed", "VOLUMES:/db"]
    ready: {healthcheck: true}
    init_timeout: 2m
    shutdown_timeout: 0s
    args:
      - sh
      - -c
      - |
        echo "pid=$$ host=$(hostname) $(su app -c 'cat /seed/*') $(test -f /dev/stdin && echo private stdin)"
        grep -e /dev/shm -e /scratch /proc/mounts
        mkdir -p /db/data; echo row > /db/data/rows; exec sleep 1000
`

// This is the only scenario of the standard suite, so it starts few containers.
func TestContainerOptions(t *testing.T) {
	s := enterQuickly(t)
	if s == nil {
		return
	}
	s.build("base", "--change 'VOLUME /db/data' --change 'VOLUME /cache'")
	s.withHealthcheck("base", "db", `test "$SUPNODE_PROBE" = ready && cp /db/data/rows /db/probed`)
	s.run("builder", "podman save -q -o db.tar db db:second-tag")
	h := s.startHosts(1, steadyLease)
	s.write("shop.yaml", s.expand(optionsManifest))
	out := h.cli("supnode apply --watch 0 shop.yaml")
	if s.contains(out, `shop/db: its image keeps data in "/cache"`); lacks(out, "/db/data") == nil {
		t.Error("the apply warned about a volume below a mount")
	}
	h.awaitOutput("supnode logs shop/db", "pid=1 host=db.test seeded private stdin", "size=2048k", "size=1024k")
	for _, name := range []string{"volumes/data/rows", "volumes/probed"} {
		if text, err := os.ReadFile(s.path(name)); string(text) != "row\n" {
			t.Errorf("%s has %q, %v", name, text, err)
		}
	}
	s.contains(h.cli("supnode apply --dry-run -o json shop.yaml"), `"/db/data"`, `"healthcheck"`, "/db/probed")

	s.contains(h.cli(`supnode exec shop/db -- sh -c 'kill -KILL $$' || echo "[$?]"`), "[137]")
	s.contains(h.cli(`{ supnode exec shop/db -- sh -c 'echo started; exec sleep 1000' || echo "[$?]"; } |
		{ read -r started; supnode stop shop/db; cat; }`), "the child has stopped", "[255]")
}

func TestTerminalsSignalsAndMissingPrograms(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	h := s.startHosts(1, steadyLease)
	const image = " --image " + registry + "/shop/web:1 "
	s.contains(h.cli(`supnode run tty --wait --tty`+image+`-- sh -c 'test -t 0 && test -t 1 && echo on a terminal; exit 3' || echo "status $?"`),
		"on a terminal", "status 3")
	s.contains(h.cli(`supnode run typo --wait --entrypoint /app/migrat`+image+` || echo "[$?]"`), `no program "/app/migrat"`, "[127]")
	h.refuses("supnode run unchecked --ready-healthcheck"+image, "has no HEALTHCHECK")

	s.write("trap.sh", `for s in TTIN TSTP; do trap "echo got $s" $s; done; echo trapping; while :; do usleep 50000; done`)
	h.cli(`supnode run workers` + image + `-- sh -c "$(cat trap.sh)"`)
	h.awaitOutput("supnode logs workers", "trapping")
	h.cli("supnode children signal workers main TTIN; supnode children signal workers main TSTP")
	h.awaitOutput("supnode logs workers", "got TTIN", "got TSTP")

	// conmon would drop the extension. logger exits at once, and is not root.
	s.write("notify.sh", `ln -s "$NOTIFY_SOCKET" /dev/log; say() { su app -c "logger '
$1
.'"; }; say EXTEND_TIMEOUT_USEC=600000000; sleep 6; say READY=1; exec sleep 1000`)
	h.cli(`supnode run slow --ready-notify --init-timeout 5s` + image + `-- sh -c "$(cat notify.sh)"`)

	h.cli(`supnode run console --tty --shutdown-timeout 1m` + image)
	h.awaitOutput("supnode logs console", "serving with defaults")
	h.cli("supnode children stop console main")
	h.awaitOutput("supnode logs console", "stopped by USR1")
}
