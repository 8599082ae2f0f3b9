//go:build integration

package systemd

import (
	"strings"
	"testing"
)

// TestFirstInstallation runs the service as the package installs it, with the files of init.
func TestFirstInstallation(t *testing.T) {
	skipUnlessGuest(t, trixie)
	sh(t, `export HOME=/root
		supnode init n1=10.0.0.1,127.0.0.1 && cp cluster/n1/* /etc/supnode/
		sed -i 's/^cluster:/&\n  lease_ttl: 60s\n  heartbeat_interval: 5s/; s/10\.0\.0\.1:/127.0.0.1:/' /etc/supnode/supnode.yaml
		systemctl enable --now supnode`)
	eventually(t, `supnode nodes list | grep -w up`)
	addDropIn := func(t *testing.T, name, settings string) {
		sh(t, `printf '[Service]\n%s\n' "$2" > /etc/systemd/system/supnode.service.d/$1; systemctl daemon-reload`, name, settings)
	}
	wantCapabilities := func(t *testing.T, want string) {
		got := sh(t, `supnode run $1 --wait -- sh -c 'id -un; grep CapPrm /proc/self/status'`, "with-"+want)
		if !strings.Contains(got, "supnode-2") || !strings.Contains(got, "CapPrm:\t0000000000000"+want) {
			t.Errorf("want an app's account with the capabilities %s:\n%s", want, got)
		}
	}

	t.Run("a command has an account that may only bind low ports", func(t *testing.T) { wantCapabilities(t, "400") })
	t.Run("an app has its bundle, volume, limit and route", func(t *testing.T) {
		sh(t, `mkdir app; cd app; printf %s "$1" > serve; chmod +x serve; printf %s "$2" > supnode.yaml; supnode apply supnode.yaml`, server, serverApp)
		eventually(t, `exec 3<> /dev/tcp/127.0.0.1/80; printf 'GET / HTTP/1.0\r\nHost: web.test\r\n\r\n' >&3; grep supnode-2 <&3`)
		sh(t, `supnode stop web`)
	})
	t.Run("the setting for bubblewrap keeps the accounts", func(t *testing.T) {
		addDropIn(t, "00-bwrap.conf", "AmbientCapabilities=")
		sh(t, `systemctl restart supnode`)
		eventually(t, `supnode nodes list | grep -w up`)
		wantCapabilities(t, "000")
	})
	t.Run("another user's node does not pass on CAP_SETUID", func(t *testing.T) {
		addDropIn(t, "override.conf", "User=supnode\nGroup=supnode")
		sh(t, `systemctl restart --no-block supnode`)
		eventually(t, `journalctl --unit supnode | grep 'commands would inherit CAP_SETUID'`)
	})
}

const (
	// server answers with the name that it has written to its volume.
	server = `#!/bin/sh
id -un > "$1/user"
exec systemd-socket-activate --inetd --accept --listen "127.0.0.1:$PORT" \
	sh -c "sed -n '/^.$/q'; printf 'HTTP/1.0 200 OK\r\n\r\n'; cat $1/user"
`
	serverApp = `name: web
children:
  - id: web
    bundle: .
    command: ./serve
    args: ["${VOLUME:data}"]
    volumes: [data]
    limits: {memory: 64MiB}
    route: {hosts: [web.test], tls: off}
`
)
