package harness

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// isolate prepares the namespaces. crun needs cgroup v2, even with cgroups disabled. /run has the options of
// Debian and Ubuntu.
const isolate = `set -e
ip link set lo up
mount -t cgroup2 none /sys/fs/cgroup 2> /dev/null || test -e /sys/fs/cgroup/cgroup.controllers
mkdir -p /var/lib/containers /var/lib/cni
mount -t tmpfs -o nosuid,nodev,noexec none /run
for dir in /dev/shm /var/lib/containers /var/lib/cni; do mount -t tmpfs none $dir; done
iptables -t nat -S > /dev/null
exec catatonit -- "$@"
`

// A Sandbox is a set of mount, network and PID namespaces in which a test can run containers without
// touching the host's containers or network rules. Its scripts use the storage of Builder.
type Sandbox struct {
	*Shell
	*Podman
}

// EnterSandbox runs the calling top-level test again in new namespaces and returns nil. There it
// returns the sandbox. The package's TestMain must call Main. The test runs in parallel with others,
// but must not call Parallel itself, because it changes the environment inside the sandbox.
//
//	s := harness.EnterSandbox(t)
//	if s == nil {
//		return
//	}
//	s.Push("v1", "shop/web:1", "")
//	h := s.StartHosts(harness.Config{Nodes: 1})
func EnterSandbox(t testing.TB) *Sandbox {
	t.Helper()
	return EnterSandboxWith(t, "")
}

// EnterSandboxWith is EnterSandbox with another supnode than the current one, unless binary is empty.
// The test gets the variables env, as NAME=VALUE, inside the sandbox.
func EnterSandboxWith(t testing.TB, binary string, env ...string) *Sandbox {
	t.Helper()
	if os.Getenv(envSandbox) != "" {
		p := startPodman(t)
		return &Sandbox{p.builder, p}
	}
	for _, program := range strings.Fields("podman crun conmon catatonit busybox docker-registry iptables ip unshare") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	unshare := strings.Fields("--mount --net --pid --fork --kill-child --mount-proc sh -c")
	if out, err := exec.Command("unshare", append(unshare, isolate, "sh", "true")...).CombinedOutput(); err != nil {
		t.Skipf("needs root for namespaces, cgroup v2 and NAT: %v %s", err, out)
	}
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	args := []string{isolate, "sh", os.Args[0], "-test.v", "-test.run=^" + t.Name() + "$", "-test.timeout=" + flag.Lookup("test.timeout").Value.String()}
	_, isBenchmark := t.(*testing.B)
	if isBenchmark {
		args = append(args, "-test.bench=^"+t.Name()+"$", "-test.benchtime=1x")
	}
	if binary == "" {
		binary = Supnode(t)
	}
	cmd := exec.Command("unshare", append(unshare, args...)...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{envSandbox + "=" + binary})
	out, err := cmd.CombinedOutput()
	switch {
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	case !isBenchmark && !strings.Contains(string(out), "--- PASS: "+t.Name()+" "):
		t.Fatalf("the test did not run in the sandbox:\n%s", out)
	}
	if isBenchmark || testing.Verbose() {
		fmt.Printf("%s", out)
	}
	return nil
}

// Hosts is a cluster in a sandbox, in which every node has its own Podman storage. Its scripts run
// in the sandbox's directory with the storage of Builder, and their supnode talks to n1.
type Hosts struct {
	*Cluster
	*Podman
}

// StartHosts starts the cluster of NewHosts and waits until all its nodes are ready.
func (s *Sandbox) StartHosts(cfg Config) *Hosts {
	s.Helper()
	h := s.NewHosts(cfg)
	h.StartNodes(h.Names()...)
	return h
}

// NewHosts prepares a cluster whose nodes accept uploads, volumes, the images */shop/* and bind
// mounts below /usr and the sandbox's directory "volumes". By default the lease is long enough for
// a busy machine, and nodes run no program outside containers. In a test, the links between nodes
// can be cut with Net.
func (s *Sandbox) NewHosts(cfg Config) *Hosts {
	s.Helper()
	s.Write("volumes/trace/.keep", "")
	s.Write("cluster/.keep", "")
	_, measured := s.TB.(*testing.B) // link proxies would add a hop
	cfg.Dir, cfg.Uploads, cfg.Volumes, cfg.Proxied = s.Path("cluster"), true, true, cfg.Nodes != 1 && !measured
	cfg.FastFailover = cmp.Or(cfg.FastFailover, "off")
	cfg.Timing = cmp.Or(cfg.Timing, Lease(2*time.Second, 20*time.Second))
	cfg.ShutdownTimeout = cmp.Or(cfg.ShutdownTimeout, time.Minute)
	cfg.Allow = append([]string{}, cfg.Allow...)
	cfg.Settings = fmt.Sprintf(`exec: {cgroup: "off", containers: {images: ["*/shop/*", uploaded], volumes: [/usr, %q]}}`, s.Path("volumes/**")) +
		"\n---\n" + cfg.Settings
	c := New(s.TB, cfg)
	c.Shell = s.Shell
	c.Shell = c.Via("n1")
	for _, name := range c.All() {
		c.Node(name).Env = s.storageEnv(name)
	}
	return &Hosts{c, s.Podman}
}
