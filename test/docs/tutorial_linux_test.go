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
	if packages, _ := os.ReadFile(system + ".apt/Packages"); !strings.Contains(string(packages), "Package: firewalld\n") {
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

// tutorialSteps boots the hosts with the given numbers, and follows the tutorial on the first three.
func tutorialSteps(t *testing.T, system, numbers, prepareHosts string) []step {
	hosts := bootHosts(t, system, numbers,
		"podman", "crun", "catatonit", "iptables", "docker-registry", "pebble", "pebble-challtestsrv", "pg_createcluster")
	if exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run() != nil {
		t.Skip("python3-psycopg2 is not installed")
	}
	return append([]step{hosts, {run: prepareHosts}}, tutorial.steps(t)...)
}

// runWithBucket runs steps with a directory that all hosts mount in place of the manual's bucket.
func runWithBucket(t *testing.T, all []step) {
	for i := range all {
		all[i].run = strings.ReplaceAll(all[i].run, "s3:https://s3.example.com/shop", "/mnt/backups")
	}
	runSteps(t, tutorial.path(), build(t), all)
}

func runTutorial(t *testing.T, system, prepareHosts string) {
	const connectOut = `supnode exec shop/web.1 -- /usr/bin/python3 -c 'import socket; socket.create_connection(("10.0.0.100", 5000), 10)'`
	runWithBucket(t, slices.Concat(tutorialSteps(t, system, "1 2 3", prepareHosts), []step{{run: connectOut}}, fromCI.steps(t), removal.steps(t)))
}

func TestFiveAppsNeedOnlyTheirOwnTokens(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestTutorial follows the CI guide for every change
	t.Parallel()
	runWithBucket(t, slices.Concat(tutorialSteps(t, "", "1 2 3", ""), fromCI.steps(t),
		[]step{{run: read(t, "testdata/five-apps.sh"), expect: []string{"…", "passed"}}}))
}

// The tutorial's cluster gets a staging site, is cleaned up, sees a colleague leave, and loses two of its hosts.
func TestOperatorKeepsTheTutorialsAppWorking(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	machine.NeedPrograms(t, "caddy")
	runWithBucket(t, slices.Concat(tutorialSteps(t, "", "1 2 3 4 5", ""), password.steps(t), freeSpace.steps(t),
		[]step{{run: read(t, "testdata/colleague.sh"), expect: []string{"…", "passed"}}}, quorumLoss.steps(t)))
}

func TestOtherNetworks(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	machine.NeedPrograms(t, "wg", "wireguard-go")
	blocks := codeBlock.FindAllStringSubmatch(networks.text(t), -1)
	for _, name := range []string{"ipv6", "wireguard"} {
		t.Run(name, func(t *testing.T) {
			path := "testdata/networks/" + name + ".sh"
			script := read(t, "testdata/networks/app.sh") + withExamples(t, read(t, path), blocks, map[string]bool{})
			hosts := freshHosts(t, "podman", "crun", "catatonit", "iptables", "busybox")
			runSteps(t, path, build(t), []step{hosts, {run: script, expect: []string{"…", "passed"}}})
		})
	}
}

func TestFailoverLesson(t *testing.T) {
	t.Parallel()
	// The health check of monitoring.md is meant for such a cluster.
	all := slices.Concat([]step{freshHosts(t)}, outage.steps(t), part{page: "operating/monitoring.md", from: "Check a node from outside"}.steps(t)[:1])
	// The page builds this too, which must not count against its deadline when the cache is empty.
	compile := exec.Command("go", "build", "-o", os.DevNull, "../../examples/hello/main.go")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	runSteps(t, outage.path(), build(t), all)
}

// A cluster grows from one host to three, and one of its servers then moves its data to another disk.
func TestOneHostGrowsToThree(t *testing.T) {
	t.Parallel()
	runSteps(t, growth.path(), build(t), append([]step{freshHosts(t)}, growth.steps(t)...))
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

// The host has firewalld, dnf without the package catatonit, and no modules for iptables.
func TestContainersRunOnTheRHELFamily(t *testing.T) {
	machine.SkipUnlessRelease(t) // the tutorial runs containers for every change
	t.Parallel()
	runSteps(t, "testdata/rhel.sh", build(t), []step{
		bootHosts(t, debian13(t), "1", "busybox"),
		{run: read(t, "testdata/rhel.sh"), expect: []string{"…", "passed"}},
	})
}
