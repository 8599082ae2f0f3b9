//go:build integration

package docs

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// aging returns a step that defines the functions with which a script ages its cluster.
func aging(t *testing.T) step {
	return step{run: fmt.Sprintf("AGE=%q\n%s", machine.Program(t, "test/docs/testdata/age"), read(t, "testdata/aging.sh"))}
}

// Every block of the page runs verbatim on one cluster, whose nodes never restart.
func TestCertificatesPage(t *testing.T) {
	t.Parallel()
	runSteps(t, renewal.path(), build(t), append([]step{freshHosts(t), aging(t)}, renewal.steps(t)...))
}

func TestRenewalMeetsObstacles(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestCertificatesPage renews certificates for every change
	t.Parallel()
	runSteps(t, "testdata/renewal.sh", build(t), []step{
		bootHosts(t, "", "1 2 3 4 5"), aging(t),
		{run: read(t, "testdata/renewal.sh"), expect: []string{"…", "passed"}},
	})
}

// The README's app runs shortly before and after the expiry of the nodes' certificates and of the CA.
func TestAgedClusterKeepsServing(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	hosts := freshHosts(t, "podman", "crun", "catatonit", "iptables", "docker-registry", "pebble", "pebble-challtestsrv", "pg_createcluster")
	if exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run() != nil {
		t.Skip("python3-psycopg2 is not installed")
	}
	deploy := tutorial.steps(t)
	order := slices.IndexFunc(deploy, func(s step) bool { return strings.Contains(s.run, "-X POST") })
	if order < 0 {
		t.Fatal("the tutorial places no order")
	}
	runSteps(t, "testdata/expiry.sh", build(t), slices.Concat([]step{hosts}, deploy[:order+1], []step{
		aging(t), {run: read(t, "testdata/expiry.sh"), expect: []string{"…", "passed"}},
	}))
}
