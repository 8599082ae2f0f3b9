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
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

const tutorial = "../../docs/start/tutorial.md"

// freshHosts returns a step that boots three hosts with systemd and sshd in namespaces.
func freshHosts(t *testing.T, lease time.Duration, programs ...string) step {
	for _, name := range append(programs, "/usr/sbin/sshd", "/usr/lib/systemd/systemd", "ssh", "apt-get", "restic", "curl", "nsenter") {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root to boot systemd in namespaces")
	}
	root, err := filepath.Abs("../..")
	expect.NoError(t, err)
	return step{run: fmt.Sprintf("ROOT=%q CGROUP=%q LEASE_TTL=%s\n%s",
		root, machine.TempCgroup(t), machine.Stretch(lease), read(t, "testdata/hosts.sh"))}
}

// The tutorial runs with Podman, PostgreSQL, restic, a registry and the ACME server Pebble.
func TestTutorial(t *testing.T) {
	t.Parallel()
	hosts := freshHosts(t, 10*time.Second, "podman", "crun", "catatonit", "iptables", "docker-registry", "pebble", "pebble-challtestsrv", "pg_createcluster")
	if exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run() != nil {
		t.Skip("python3-psycopg2 is not installed")
	}
	all := append([]step{hosts}, pageSteps(t, tutorial)...)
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
	all := slices.Concat([]step{freshHosts(t, 3*time.Second)}, pageSteps(t, path), steps(read(t, "../../docs/operating/monitoring.md"))[:1])
	// The page builds this too, which must not count against its deadline when the cache is empty.
	compile := exec.Command("go", "build", "-o", os.DevNull, "../../examples/hello/main.go")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	runSteps(t, path, build(t), all)
}

// init --ssh and nodes upgrade meet mistakes, firewalls and hosts that are already set up.
func TestHostsOverSSH(t *testing.T) {
	t.Parallel()
	_, setup, _ := strings.Cut(read(t, "../../docs/guides/containers.md"), "## Set up a node")
	runSteps(t, "testdata/ssh.sh", build(t), []step{
		freshHosts(t, 10*time.Second, "podman", "crun", "catatonit", "iptables"),
		{run: fmt.Sprintf("GUIDE_COMMANDS='%s' GUIDE_CONFIG='%s'", first(setup, "sh"), first(setup, "yaml"))},
		{run: read(t, "testdata/ssh.sh"), expect: []string{"…", "passed"}},
	})
}

// The README's five commands are an excerpt of the tutorial, so TestTutorial covers them.
func TestReadmeClusterMatchesTutorial(t *testing.T) {
	t.Parallel()
	page := read(t, tutorial)
	_, section, _ := strings.Cut(read(t, "../../README.md"), "## Deploy an app in five commands")
	if manifest := first(section, "yaml"); manifest != first(page, "yaml") {
		t.Errorf("the README's manifest differs from the tutorial's:\n%s", manifest)
	}
	commands := slices.Collect(strings.Lines(first(section, "sh")))
	if len(commands) != 5 {
		t.Errorf("the README has %d commands", len(commands))
	}
	for _, command := range commands {
		var found bool
		if _, page, found = strings.Cut(page, "\n"+command); !found {
			t.Fatalf("the tutorial does not run %q next", command)
		}
	}
}
