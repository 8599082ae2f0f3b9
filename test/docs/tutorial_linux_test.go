//go:build integration

package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// freshHosts returns a step that boots three hosts with systemd and sshd in namespaces.
func freshHosts(t *testing.T, programs ...string) step {
	return bootHosts(t, "", "1 2 3", programs...)
}

// debian13 returns the directory of the system that .ci/run builds.
func debian13(t *testing.T) string {
	cache, _ := os.UserCacheDir() // without one, the system is not found
	system := filepath.Join(cache, "supnode-debian13")
	if packages, _ := os.ReadFile(system + ".apt/Packages"); !strings.Contains(string(packages), "Package: ufw\n") {
		t.Skipf("Debian 13 has not been built; install mmdebstrap and dpkg-dev, and run testdata/build-debian13 %s as root", system)
	}
	return system
}

// bootHosts is like freshHosts for the hosts with the given numbers. An empty system means that of this machine.
func bootHosts(t *testing.T, system, numbers string, programs ...string) step {
	for _, name := range append(programs, "/usr/sbin/sshd", "/usr/lib/systemd/systemd", "ssh", "apt-get", "restic", "curl", "nsenter") {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
	machine.NeedPIDNamespace(t) // systemd does not boot in a user namespace
	root, err := filepath.Abs("../..")
	expect.NoError(t, err)
	return step{run: fmt.Sprintf("SYSTEM=%q HOSTS=%q ROOT=%q CGROUP=%q LEASE_TTL=%s\n%s",
		system, numbers, root, machine.TempCgroup(t), machine.Lease, read(t, "testdata/hosts.sh"))}
}

// The tutorial runs with Podman, PostgreSQL, restic, a registry and the ACME server Pebble.
func TestTutorial(t *testing.T) {
	t.Parallel()
	t.Run("this system", func(t *testing.T) { runTutorial(t, "", "") })
	t.Run("Debian 13 with ufw", func(t *testing.T) {
		machine.SkipUnlessRelease(t)
		runTutorial(t, debian13(t), read(t, "testdata/ufw.sh"))
	})
}

func runTutorial(t *testing.T, system, prepareHosts string) {
	hosts := bootHosts(t, system, "1 2 3",
		"podman", "crun", "catatonit", "iptables", "docker-registry", "pebble", "pebble-challtestsrv", "pg_createcluster")
	if exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run() != nil {
		t.Skip("python3-psycopg2 is not installed")
	}
	all := append([]step{hosts, {run: prepareHosts}}, pageSteps(t, tutorial)...)
	const connectOut = `supnode exec shop/web.1 -- /usr/bin/python3 -c 'import socket; socket.create_connection(("10.0.0.100", 5000), 10)'`
	all = append(all, step{run: connectOut})
	for _, guide := range afterTutorial {
		all = append(all, pageSteps(t, "../../docs/guides/"+guide)...)
	}
	for i := range all { // a directory that all hosts mount
		all[i].run = strings.ReplaceAll(all[i].run, "s3:https://s3.example.com/shop", "/mnt/backups")
	}
	runSteps(t, tutorial, build(t), all)
}

func TestFailoverLesson(t *testing.T) {
	t.Parallel()
	const path = "../../docs/start/failover.md"
	// The first example of monitoring.md is meant for such a cluster.
	all := slices.Concat([]step{freshHosts(t)}, pageSteps(t, path), steps(read(t, "../../docs/operating/monitoring.md"))[:1])
	// The page builds this too, which must not count against its deadline when the cache is empty.
	compile := exec.Command("go", "build", "-o", os.DevNull, "../../examples/hello/main.go")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	runSteps(t, path, build(t), all)
}

// A cluster grows from one host to three, and one of its servers then moves its data to another disk.
func TestOneHostGrowsToThree(t *testing.T) {
	t.Parallel()
	const path = "../../docs/guides/one-host.md"
	all := slices.Concat([]step{freshHosts(t)}, pageSteps(t, path), pageSteps(t, "../../docs/operating/restart.md"))
	runSteps(t, path, build(t), all)
}

// init --ssh and nodes upgrade meet mistakes, firewalls and hosts that are already set up.
func TestHostsOverSSH(t *testing.T) {
	t.Parallel()
	_, setup, _ := strings.Cut(read(t, "../../docs/guides/containers.md"), "## Set up a node")
	runSteps(t, "testdata/ssh.sh", build(t), []step{
		freshHosts(t, "podman", "crun", "catatonit", "iptables"),
		{run: fmt.Sprintf("GUIDE_COMMANDS='%s' GUIDE_CONFIG='%s'", first(setup, "sh"), first(setup, "yaml"))},
		{run: read(t, "testdata/ssh.sh"), expect: []string{"…", "passed"}},
	})
}

// init --ssh grows a cluster, corrects addresses and replaces lost hosts, with the commands of the manual.
func TestInitChangesMembers(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestHostsOverSSH runs init --ssh for every change
	t.Parallel()
	runSteps(t, "testdata/members.sh", build(t), []step{
		freshHosts(t),
		{run: read(t, "testdata/members.sh"), expect: []string{"…", "passed"}},
	})
}

func TestContainersPassFirewalls(t *testing.T) {
	machine.SkipUnlessRelease(t) // the tutorial runs containers for every change
	t.Parallel()
	runSteps(t, "testdata/firewalls.sh", build(t), []step{
		bootHosts(t, debian13(t), "1", "busybox"),
		{run: read(t, "testdata/firewalls.sh"), expect: []string{"…", "passed"}},
	})
}
