//go:build integration

package edges

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// A port conflict is reported with the config field and the remedy. The port's owner is not
// affected.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"admin.listen", "rpc.listen"} {
		t.Run(field, func(t *testing.T) {
			t.Parallel()
			l := newSingleServer(t, "")
			addr := map[string]string{"admin.listen": l.admin, "rpc.listen": l.rpc}[field]
			other, err := net.Listen("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			began := time.Now()
			refused(t, l.file, 1, field+" "+addr+" is in use by another process: stop it, or choose another port")
			if took := time.Since(began); took > 20*time.Second {
				t.Errorf("reporting the conflict took %s", took)
			}
			other.Close()
			p := start(t, l.file) // the failed start left no partial state
			p.Ready(l.admin)
			p.Leaves(syscall.SIGTERM)
		})
	}
}

// An address may be assigned late, as at boot, so the node logs that it is waiting. A signal ends
// the wait.
func TestAddressOfAnotherHost(t *testing.T) {
	t.Parallel()
	l := newSingleServer(t, "")
	file := filepath.Join(l.dir, "elsewhere.yaml")
	put(t, file, "node: {name: n1, data_dir: "+l.data+"}\ncluster: {servers: [{name: n1, addr: 192.0.2.7:7101}]}\nrpc: {insecure: true}\nadmin: {listen: "+l.admin+"}\n")
	waits := func(field, addr string) {
		t.Helper()
		p := start(t, file)
		p.Says("listen address is not available yet; waiting")
		p.Says(field + "=" + addr)
		p.Signal(syscall.SIGTERM)
		p.Ends()
	}
	waits("rpc.listen", "192.0.2.7:7101")
	put(t, file, "node: {name: n1, data_dir: "+l.data+"}\ncluster: {servers: [{name: n1, addr: "+l.rpc+"}]}\nadmin: {listen: 192.0.2.7:8101, insecure: true}\n")
	waits("admin.listen", "192.0.2.7:8101")
	if entries, err := os.ReadDir(filepath.Join(l.data, "raft")); err == nil && len(entries) > 0 {
		t.Errorf("a Raft log was created: %v", entries)
	}
}

// A server that has moved is found at its advertised address, although the other config files have
// the old one. A server that advertises an unreachable address reports that.
func TestServerUnreachableFromLeader(t *testing.T) {
	t.Parallel()
	w := startCluster(t, nil)
	ctx := within(t)
	leader, err := w.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	moved, addr := w.Node(w.Others(leader)[0]), machine.Addr()
	restart := func(listen, advertise string) {
		t.Helper()
		if err := moved.Term(); err != nil {
			t.Fatal(err)
		}
		if _, err := moved.Wait(ctx); err != nil {
			t.Fatal(err)
		}
		servers := w.serverList(func(n *cluster.Node) string {
			if n == moved {
				return advertise
			}
			return n.RPC
		})
		configure(t, moved.File, "{cluster: {servers: %s}, rpc: {listen: %q, advertise: %q}}", servers, listen, advertise)
		if err := moved.Start(); err != nil {
			t.Fatal(err)
		}
	}
	restart(addr, addr)
	if err := w.Ready(ctx, moved.Name); err != nil {
		t.Fatal(err)
	}
	nowhere := machine.Addr()
	restart(machine.Addr(), nowhere)
	want := leader + " is the leader but cannot reach this node at " + nowhere
	await.True(t, "the server to report that it is unreachable", func() bool {
		a, err := try(ctx, "GET", w.url(moved.Name, "/readyz"), "")
		return err == nil && a.status == 503 && strings.Contains(a.body, want)
	})
}
