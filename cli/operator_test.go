package cli_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/machine"
)

func TestNestedReplicaSetCommands(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	s := startServer(t, "")
	manifest := func(script, ready string) string {
		return s.write("shop.yaml", fmt.Sprintf(`name: shop
children:
  - {id: db, command: /bin/sh, args: [-c, "echo db; exec sleep 1000"]}
  - {id: job, count: 2, command: /bin/sh, schedule: {at: "2099-01-01T00:00:00Z"}}
  - id: app
    supervisor:
      children:
        - {id: web, count: 2, command: /bin/sh, args: [-c, "%s; exec sleep 1000"], ready: {after: %s}}
`, script, ready))
	}
	s.prints(0, "apply --watch 0 "+manifest("echo v1", "1ms"))
	s.eventuallyPrints("logs shop", "db | db\napp/web.1 | v1\napp/web.2 | v1\n")
	s.prints(0, "logs shop/app", "web.1 | v1\nweb.2 | v1\n")
	s.prints(0, "ps shop/app/web", "web.1", "web.2")
	s.prints(1, "ps shop/app/wbe", "replica set or child")
	s.eventuallyPrints("top shop/app/web", "web.2")
	s.prints(0, "children signal shop/app/web CONT", "web.1 was sent", "web.2 was sent")
	s.prints(0, "schedules pause shop/job", "job.1: paused", "job.2: paused")

	s.prints(1, "apply "+manifest("seq 100; exit 1", "29s"))
	s.prints(1, "wait shop", "at app/web.1")
	s.prints(0, "ps shop/app/web.1", "…", "99; 100)")
	s.prints(0, "sup rollback shop 1")
	s.prints(0, "wait shop/app")

	applied := s.background(t.Context(), "apply "+manifest("echo v2", "29s"))
	s.eventuallyPrints("sup show shop", "now app/web.1")
	s.prints(0, "sup cancel shop")
	applied()
	s.prints(0, "scale shop/job 1") // an apply that does not enter the subtree
	s.prints(0, "wait shop/app")

	s.prints(0, "scale shop/app/web 3")
	s.prints(0, "sup rollback shop 1 --dry-run", "count of shop/app/web from 3 to 2", "count of shop/job from 1 to 2")
	s.prints(0, "stop shop/app/web")
	s.prints(1, "wait shop/app", "all children of shop/app are stopped")
	s.prints(0, "wait shop", "3 stopped")
	s.prints(0, "stop shop")
	s.prints(0, "logs shop/app/web", "web.2 | v1")
	s.prints(0, "logs shop/app", "web.2 | v1")
	s.prints(0, "logs shop -f", "db | db", "app/web.2 | v1")

	s.prints(0, "run pool --count 2 --ready-after 1ms -- /bin/sleep 1000")
	s.prints(1, "forward 0 pool:80", "did you mean pool/main?")

	s.prints(0, "nodes drain n1")
	s.prints(0, "status", "1/1 up; n1 draining")
	s.prints(0, "cluster shutdown --yes")
	s.prints(0, "status", "0/1 up; n1 left", "the cluster is shut down")
	s.prints(0, "nodes undrain n1", "its status is left")
}

func TestHintsForManifestMistakes(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	for field, want := range map[string]string{
		`replicas: 3`:                       `did you mean "count"?`,
		`depends_on: [db]`:                  `did you mean "after"?`,
		`strategy: one_for_all`:             "it is a field of a supervisor",
		`schedule: "@daily"`:                `write schedule: {cron: "@daily"}`,
		`schedule: {timezone: UTC}`:         `did you mean "time_zone"?`,
		`ready: {tcp: "localhost:${PORT}"}`: "requires the child's port",
	} {
		s.prints(1, "apply "+s.write("a.yaml", "{name: a, children: [{id: a, command: /bin/sh, "+field+"}]}"), want)
	}
	s.prints(1, "apply "+s.write("a.yaml", "{name: a, max_per_node: 1}"), "it is a field of a child")
}

// A paused node costs seconds per attempt, which is more than status allows for its later requests.
func TestFailingAddressIsTriedOncePerCommand(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	bad := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		attempts.Add(1)
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer bad.Close()
	good := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"leader": "n1", "nodes": [], "supervisors": [], "next": ""}`)
	}))
	defer good.Close()
	status := new(cli.Program).Run(t.Context(), []string{"status", "--addr", bad.URL + "," + good.URL}, cli.IO{Out: io.Discard, Err: t.Output()})
	if status != 0 || attempts.Load() != 1 {
		t.Errorf("status %d after %d attempts at the failing address, want 0 and 1", status, attempts.Load())
	}
}

func TestCompressedBackupIsNotCalledCorrupt(t *testing.T) {
	t.Parallel()
	var backup, errs bytes.Buffer
	gzip.NewWriter(&backup).Close()
	status := new(cli.Program).Run(t.Context(), []string{"snapshot", "inspect", "-"}, cli.IO{In: &backup, Out: io.Discard, Err: &errs})
	if status != 1 || !strings.HasSuffix(errs.String(), "decompress it first\n") {
		t.Errorf("status %d: %s", status, &errs)
	}
}
