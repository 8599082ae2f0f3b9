//go:build integration

package systemd

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

func skipUnlessGuest(t *testing.T, kind guestKind) {
	t.Helper()
	if os.Getenv(envGuest) != kind.name {
		t.Skipf("runs only in the guest %q", kind.name)
	}
}

// eventually repeats a script until it succeeds.
func eventually(t *testing.T, script string, args ...string) {
	t.Helper()
	await.Nil(t, script, func() error {
		_, err := try(script, args...)
		if err != nil {
			time.Sleep(time.Second) // polling faster would starve the emulated CPU
		}
		return err
	})
}

// nodePID defines a shell function that prints the PID of a unit's node. Its main process is the keeper.
const nodePID = `node_pid() { pgrep -x -P $(systemctl show -P MainPID $1) supnode; }; `

// longLease has the keys of the block cluster that suit an emulated machine.
const longLease = "lease_ttl: 60s, heartbeat_interval: 5s"

// startNode runs node nI in a copy of the packaged unit with more [Service] settings. n1 is the server.
func startNode(t *testing.T, i int, settings ...string) {
	t.Helper()
	skipUnlessGuest(t, usual)
	startNodeWith(t, i, longLease, "", settings...)
}

// startNodeWith also takes further keys of the blocks cluster and exec.
func startNodeWith(t *testing.T, i int, cluster, exec string, settings ...string) {
	t.Helper()
	name := fmt.Sprint("n", i)
	config := fmt.Sprintf(`node: {name: n%[1]d, data_dir: /var/lib/n%[1]d}
cluster: {servers: [{name: n1, addr: "127.0.0.1:7101"}], %[2]s}
rpc: {listen: "127.0.0.1:710%[1]d"}
admin: {listen: "127.0.0.1:810%[1]d"}
exec: {enabled: true, allow: ["/**"], %[3]s}`, i, cluster, exec)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sh(t, `journalctl --no-pager --lines 60 --unit $1`, name))
		}
		sh(t, `systemctl kill --signal KILL $1 || true; systemctl stop $1; rm -r /var/lib/$1`, name)
	})
	sh(t, `echo "$2" > /etc/supnode/$1.yaml
		sed "s/supnode.yaml/$1.yaml/; s/^StateDirectory=.*/StateDirectory=$1/" /usr/lib/systemd/system/supnode.service > /etc/systemd/system/$1.service
		printf '[Service]\nRuntimeDirectoryPreserve=yes\n%s\n' "$3" >> /etc/systemd/system/$1.service
		systemctl daemon-reload
		systemctl start $1`, name, config, strings.Join(settings, "\n"))
	eventually(t, `supnode nodes list | grep -w $1 | grep -w up`, name)
}

func TestPackagedUnit(t *testing.T) {
	startNode(t, 1)

	t.Run("commands with limits may create cgroups", func(t *testing.T) {
		sh(t, `supnode run nest --limits-memory 64MiB -- sh -c \
			'mkdir /sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/below && sleep 2 && echo >> /tmp/nest; exit 1'`)
		eventually(t, `[ $(wc -l < /tmp/nest) -ge 2 ] && supnode stop nest`)
	})
	t.Run("log lines have priorities", func(t *testing.T) {
		lines := sh(t, nodePID+`journalctl --output cat --priority warning..warning _PID=$(node_pid n1)`)
		if !strings.Contains(lines, "[WARN]") || strings.Contains(lines, "[INFO]") || strings.Contains(lines, "<4>") {
			t.Errorf("the journal's warnings are:\n%s", lines)
		}
	})
	t.Run("the memory limit is enforced", func(t *testing.T) {
		out, _ := try(`supnode run hog --wait --limits-memory 16MiB -- dd if=/dev/zero of=/dev/null bs=64M count=1`)
		if !strings.Contains(out, "its limit of 16MiB") {
			t.Error(out)
		}
	})
	t.Run("NOTIFY_SOCKET is a path", func(t *testing.T) {
		sh(t, `supnode run notify --ready-notify -- sh -c 'test -S $NOTIFY_SOCKET && systemd-notify --ready && exec sleep inf'`)
	})
	t.Run("bubblewrap runs without the ambient capability", func(t *testing.T) {
		sh(t, `supnode run bwrap --wait -- setpriv --ambient-caps -all bwrap --ro-bind / / true`)
	})
	t.Run("handing work to systemd causes a warning", func(t *testing.T) {
		if out, _ := try(`supnode run handoff --wait -- systemd-run --version`); !strings.Contains(out, "warning: systemd-run") {
			t.Error(out)
		}
	})
	t.Run("a restart in place keeps commands and their limits", func(t *testing.T) {
		sh(t, `supnode run kept --limits-memory 16MiB -- sh -c \
			'echo $$ > /tmp/kept; until [ -e /tmp/grow ]; do sleep 1; done; exec dd if=/dev/zero of=/dev/null bs=64M count=1'`)
		eventually(t, `test -s /tmp/kept`)
		const state = `systemctl show -p MainPID,NRestarts,NFileDescriptorStore n1; cat /tmp/kept /proc/$(cat /tmp/kept)/cgroup`
		before := sh(t, state)
		sh(t, `supnode nodes restart n1`)
		eventually(t, `[ $(systemctl show -P SubState n1) = running ]`)
		if after := sh(t, state); after != before {
			t.Errorf("the state was\n%s\nand is\n%s", before, after)
		}
		sh(t, `supnode run later --wait --limits-memory 64MiB -- true; touch /tmp/grow`)
		eventually(t, `journalctl --unit n1 | grep 'kept/main.*its limit of 16MiB'`)
		try(`supnode stop kept`) // it may have given up already
	})
	t.Run("reloads and restarts work", func(t *testing.T) {
		pid := sh(t, `systemctl reload n1; systemctl show -P MainPID n1`)
		sh(t, `kill -KILL $1`, pid)
		eventually(t, `[ $(systemctl show -P MainPID n1) != $1 ] && systemctl is-active n1`, pid)
		if restarts := sh(t, `systemctl show -P NRestarts n1`); restarts != "1" {
			t.Errorf("the node needed %s restarts", restarts)
		}
		if result := sh(t, `systemctl stop n1; ! pgrep -u supnode && systemctl show -P Result n1`); result != "success" {
			t.Errorf("the stop's result is %s", result)
		}
	})
}

// runuser -l leaves the unit's cgroup, clears the environment and, on Debian 12, resets the limits.
func TestEscapedProcessesNeverRunTwice(t *testing.T) {
	asRoot := []string{"User=root", "Group=root", "Restart=no"}
	startNode(t, 1, asRoot...)
	startNode(t, 2, asRoot...)
	sh(t, `useradd --create-home app`)
	for _, c := range []struct{ name, kill string }{
		{"main", `kill -KILL $(systemctl show -P MainPID n2)`},
		{"unit", `systemctl kill --signal KILL n2`},
	} {
		t.Run(c.name, func(t *testing.T) {
			// Each copy reports whether it got the lock, which it then holds until it dies.
			sh(t, `systemctl start n2
				supnode run $1 --addr 127.0.0.1:8102 --limits-pids 50 -- runuser -l app -c \
					"exec 3>> $1; if flock -n 3; then echo alone; else echo twice; fi >&3; exec sleep inf"`, c.name)
			eventually(t, `journalctl --priority warning --unit n2 | grep "limits.*$1/main"`, c.name)
			sh(t, `supnode top $1 2>&1 | grep "warning: .*limits"`, c.name)
			sh(t, c.kill)
			eventually(t, `[ $(wc -l < ~app/$1) = 2 ]`, c.name)
			if got := sh(t, `cat ~app/$1`, c.name); got != "alone\nalone" {
				t.Errorf("the copies reported %q", got)
			}
		})
	}
}

// A node that uses sudo cannot signal its own commands.
func TestPrivilegedProcessesDieWithTheNode(t *testing.T) {
	startNode(t, 1, "Restart=no", "NoNewPrivileges=no", "ProtectKernelTunables=no", "ProtectKernelModules=no",
		"ProtectKernelLogs=no", "ProtectClock=no", "ProtectHostname=no")
	sh(t, `echo 'supnode ALL=NOPASSWD: ALL' > /etc/sudoers.d/supnode
		supnode run sudo -- sudo sleep 4242`)
	eventually(t, `pgrep -u root -xf 'sleep 4242'`)
	sh(t, `kill -KILL $(systemctl show -P MainPID n1)`)
	eventually(t, `systemctl is-failed n1`)
	sh(t, `! pgrep -xf 'sleep 4242'`)
}

func TestKeysAndTokensSurvivePowerFailure(t *testing.T) {
	skipUnlessGuest(t, usual)
	// With EXT4_GOING_FLAGS_NOLOGFLUSH, EXT4_IOC_SHUTDOWN discards all that was not synced.
	const shutdown, noLogFlush = 0x8004587d, 2
	sh(t, `truncate -s 16M /root/fs; mkfs.ext4 -q /root/fs; mount -o loop,commit=600 /root/fs /mnt`)
	for _, create := range []string{
		`supnode tls init --dir /mnt/new/certs n1`,
		`supnode tls renew --dir /mnt/new/certs n1`,
		`supnode token new --role admin --file /mnt/tokens.yaml`,
	} {
		const list = `find /mnt -type f -exec cksum {} + | sort`
		sh(t, create)
		before := sh(t, list)
		dir, err := os.Open("/mnt")
		if err == nil {
			err = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, noLogFlush)
			dir.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		sh(t, `umount /mnt; mount -o loop,commit=600 /root/fs /mnt`)
		if after := sh(t, list); after != before {
			t.Errorf("%s wrote\n%s\nbut a power failure left\n%s", create, before, after)
		}
	}
}
