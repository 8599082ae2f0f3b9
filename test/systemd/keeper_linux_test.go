//go:build integration

package systemd

import "testing"

func TestKeeper(t *testing.T) {
	startNode(t, 1, "WatchdogSec=40")
	sh(t, `rm -f /tmp/survivor /tmp/outgrow; supnode run kept --limits-memory 16MiB -- sh -c \
		'echo $$ >> /tmp/survivor; until [ -e /tmp/outgrow ]; do sleep 1; done; exec dd if=/dev/zero of=/dev/null bs=64M count=1'`)
	eventually(t, `test -s /tmp/survivor`)
	const state = `systemctl show -p MainPID,NRestarts,NFileDescriptorStore n1; cat /tmp/survivor /proc/$(cat /tmp/survivor)/cgroup`
	before := sh(t, state)
	for _, c := range []struct{ name, crash, reason string }{
		{"kill", `kill -KILL $(node_pid n1)`, "killed by SIGKILL"},
		// A process in the node's cgroup takes memory up to the limit of the unit, and the kernel chooses the node
		// first, and then that process.
		{"oom", `node=$(node_pid n1); echo 1000 > /proc/$node/oom_score_adj
			systemctl set-property --runtime n1 MemoryMax=300M
			(echo $BASHPID > /sys/fs/cgroup$(cut -d: -f3 /proc/$node/cgroup)/cgroup.procs; exec tail /dev/zero) || true
			systemctl set-property --runtime n1 MemoryMax=infinity`, "killed by the OOM killer"},
		{"hang", `kill -STOP $(node_pid n1)`, "crash 3"},
	} {
		survived := t.Run(c.name, func(t *testing.T) {
			sh(t, nodePID+c.crash)
			eventually(t, `supnode events | grep "node_crashed.*$1" || [ $(systemctl show -P NRestarts n1) != 0 ]`, c.reason)
			eventually(t, `[ $(systemctl show -P SubState n1) = running ]`)
			if after := sh(t, state); after != before {
				t.Errorf("the state was\n%s\nand is\n%s", before, after)
			}
		})
		if !survived {
			return
		}
	}
	t.Run("limits still apply", func(t *testing.T) {
		sh(t, `supnode run kept2 --wait --limits-memory 64MiB -- true; touch /tmp/outgrow`)
		eventually(t, `journalctl --unit n1 | grep 'kept/main.*its limit of 16MiB'`)
	})
	t.Run("the unit stops", func(t *testing.T) {
		if result := sh(t, `systemctl stop n1; ! pgrep -u supnode && systemctl show -P Result n1`); result != "success" {
			t.Errorf("the stop's result is %s", result)
		}
	})
}
