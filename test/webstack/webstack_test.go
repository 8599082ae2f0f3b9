//go:build integration

package webstack

import (
	"maps"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

const (
	nginxPort    = 8080
	balancerPort = 9000 // used directly too, because nginx would retry a failed request
	anyNodes     = 0
)

func TestPlannedChangesFailNoRequest(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestRouteLosesNoRequestInPlannedChanges runs for every change
	s := start(t)
	before := s.incarnations()

	guess := exec.Command("/usr/bin/python3", "-c", "import psycopg2; psycopg2.connect('host="+s.host+" port=15432 password=guess')")
	if out, _ := guess.CombinedOutput(); !strings.Contains(string(out), "password authentication failed") {
		t.Errorf("PostgreSQL did not reject a wrong password:\n%s", out)
	}

	// A third path enters the cluster at the host that will be restarted, and ends at nginx.
	s.spawn(s.command(strings.ReplaceAll("forward H:8081 shop/nginx:8080 --addr H:8103,H:8102", "H", s.host)))
	await.Nil(t, "forward to listen", func() error {
		conn, err := net.Dial("tcp", s.host+":8081")
		if err == nil {
			conn.Close()
		}
		return err
	})
	load := s.startLoad(nginxPort, 8081, balancerPort, balancerPort)
	defer load.stop()
	load.await("v1", 4, 3)

	s.edit("app/app.py", `VERSION = "v1"`, `VERSION = "v2"`)
	s.supnode("apply shop.yaml")
	load.await("v2", 4, 3)

	s.edit("app/app.py", `VERSION = "v2"`, `VERSION = "broken"`)
	s.edit("shop.yaml", "count: 4", "count: 4\n    init_timeout: 2s")
	if out, err := s.command("apply shop.yaml").CombinedOutput(); err == nil {
		t.Fatalf("a version that never becomes ready was deployed:\n%s", out)
	}
	load.await("v2", 4, anyNodes)

	s.supnode("sup rollback shop 1")
	const version = "v1"
	load.await(version, 4, 3)

	s.supnode("scale shop/web 6")
	load.await(version, 6, 3)

	s.supnode("nodes drain n3 --wait")
	load.await(version, 6, 2)
	s.restart("n3")
	s.supnode("nodes undrain n3")
	s.supnode("nodes rebalance")
	load.await(version, 6, 3)

	for _, node := range []string{"n2", "n3"} { // without a drain; n1 holds the database
		s.restart(node)
		s.supnode("wait shop")
		s.supnode("nodes rebalance")
		load.await(version, 6, 3)
	}

	s.supnode("schedules run shop/backup")
	await.True(t, "a dump of the visits table", func() bool {
		return exec.Command("sh", "-c", `grep -q "COPY public.visits" "$0"/data/shop-*.sql`, s.dir).Run() == nil
	})

	s.supnode("scale shop/web 3")
	load.await(version, 3, anyNodes)

	after := s.incarnations()
	for _, id := range []string{"db", "cache", "nginx"} {
		if after[id] == 0 || after[id] != before[id] {
			t.Errorf("%s was restarted: incarnation %d, was %d", id, after[id], before[id])
		}
	}
}

func TestQuorumLossFailsNoRequest(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestKeepSurvivesQuorumLoss runs for every change
	const outage = time.Minute
	s := start(t)
	before := s.incarnations()
	load := s.startLoad(nginxPort, nginxPort)
	defer load.stop()
	load.await("v1", 4, 3)
	local := strings.Count(s.supnode("children list shop --node n1"), "web.")

	for _, node := range []string{"n2", "n3"} {
		s.check(s.signal(node, syscall.SIGSTOP))
		defer s.signal(node, syscall.SIGCONT)
	}
	for end := time.Now().Add(outage); time.Now().Before(end); {
		load.await("v1", local, 1)
	}
	if out, err := s.command("sup list --timeout 100ms").CombinedOutput(); err == nil {
		t.Errorf("the cluster still has a leader:\n%s", out)
	}
	s.check(s.signal("n2", syscall.SIGCONT))
	s.check(s.signal("n3", syscall.SIGCONT))

	load.await("v1", 4, 3)
	await.True(t, "all children to be running", func() bool { return len(s.incarnations()) == len(before) })
	if after := s.incarnations(); !maps.Equal(after, before) {
		t.Errorf("children were restarted: incarnations %v, were %v", after, before)
	}
}
