//go:build integration

package systemd

import (
	"strings"
	"testing"
)

// master passes its stop signal on to a worker, which then saves.
const master = `#!/bin/sh
sh -c 'trap "echo got HUP" HUP; trap "echo saved; exit" TERM; echo $$ > /tmp/worker; while sleep 1; do :; done' &
trap 'kill $!; wait; exit' TERM
echo $(cat /proc/self/attr/current) $(grep NoNewPrivs /proc/self/status)
wait
`

const confinedApp = `name: confined
children:
  - id: web
    image: ./box.tar
    command: /master
    files: {master: {from: ./master, mode: "755"}}
    volumes: ["${FILES_DIR}/master:/master"]
    tmpfs: [/tmp]
    no_new_privileges: true
    init_timeout: 5m
    shutdown_timeout: 1m
`

// AppArmor 4 has a profile for crun, on which crun would stack that of the container.
func TestContainersSignalUnderAppArmor(t *testing.T) {
	skipUnlessGuest(t, trixie)
	sh(t, `grep -x 'crun (unconfined)' /sys/kernel/security/apparmor/profiles; findmnt -no OPTIONS /run | grep noexec`)
	startNodeWith(t, 1, longLease, `uploads: /var/cache/supnode, containers: {images: [uploaded]}`,
		sh(t, `sed '1,/^.Service/d' /usr/share/supnode/containers.conf`))
	sh(t, `mkdir -p confined/root/bin; cd confined; printf %s "$1" > master; printf %s "$2" > supnode.yaml
		cp /usr/bin/busybox root/bin; for name in sh sleep cat grep; do ln -s busybox root/bin/$name; done
		tar -cC root . | podman import -q - box; podman save -q -o box.tar box
		supnode apply --watch 0 supnode.yaml`, master, confinedApp)
	eventually(t, `supnode logs confined/web | grep -x 'containers-default-[^/]* (enforce) NoNewPrivs: 1'`)

	eventually(t, `supnode exec confined/web -- cat /tmp/worker`)
	entered := sh(t, `supnode exec confined/web -- sh -c 'kill -HUP $(cat /tmp/worker) && cat /proc/self/attr/current /proc/self/status'`)
	if !strings.Contains(entered, "(enforce)") || !strings.Contains(entered, "NoNewPrivs:\t1") {
		t.Errorf("exec runs a program with\n%s\nwant an enforced profile and no_new_privs", entered)
	}
	eventually(t, `supnode logs confined/web | grep 'got HUP'`)
	sh(t, `supnode stop confined/web; supnode logs confined/web | grep saved`)
}
