//go:build integration

package deploys

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// workerKinds are the rows of the table of exit statuses. Each first run ends before the migration does.
var workerKinds = []struct {
	name, script string
	broken       bool
}{
	{"healthy", "exec sleep 9999", false},
	{"crash-0s", "sleep 0.2; exit 1", true},
	{"crash-3s", "sleep 3; exit 1", true},
	{"crash-8s", "sleep 8; exit 1", true},
	{"until-migrated", "test -e APP.migrated && exec sleep 9999; sleep 2; exit 1", false},
	{"exit-0", "sleep 13", false},
}

// statusRequests are its columns. The manifests of setup are applied first, without a verdict.
var statusRequests = []struct {
	name, setup, request string
	ifBroken             int // the right status with a broken worker; otherwise it is 0
}{
	{"first", "", "apply APP.new", 1},
	{"update", "old", "apply APP.new", 1},
	{"retry", "new", "apply APP.new", 3},
	{"files", "old", "apply APP.other APP.new", 1},
	{"other-file", "new", "apply APP.other APP.new", 0},
	{"rollback", "new old", "rollback APP", 1},
	{"rollback-web", "new scaled", "rollback APP", 0},
	{"rollback-nothing", "new", "rollback APP 1", 0},
	{"scale", "replicas", "scale APP/worker 2 --watch 10s", 1},
	{"scale-web", "new", "scale APP/web 2", 0},
	{"scale-nothing", "new", "scale APP/web 1", 0},
	{"subtree", "old", "apply APP.nested", 1},
}

// writeStatusManifests writes the files APP.NAME of one cell.
func writeStatusManifests(c *harness.Cluster, app, script string) {
	const patient = "restart_intensity: {exceeded: wait}"
	child := func(id, script, fields string) string {
		return fmt.Sprintf("{id: %s, command: /bin/sh, args: [-c, %q], %s}", id, strings.ReplaceAll(script, "APP", c.Path(app)), fields)
	}
	write := func(file, name string, children ...string) {
		c.Write(app+"."+file, fmt.Sprintf("name: %s\n%s\nchildren: [%s]", name, patient, strings.Join(children, ", ")))
	}
	const idle = "exec sleep 1000"
	web := child("web", idle, "count: 1")
	// Without jitter, the crashes fall at the same times in every run.
	const backoff = "backoff: {initial: 1s, max: 2s, jitter: 0}"
	worker := child("worker", script, backoff) // the rollout itself would revert a replica that crashes
	migration := child("migration", "sleep 14; touch APP.migrated; "+idle, "ready: {after: 16s}")
	// With the worker's program, it would succeed a removed worker, and the other new children would start after it.
	migration = strings.Replace(migration, "/bin/sh", "/bin/bash", 1)
	write("old", app, web, child("worker", idle, backoff))
	write("replicas", app, web, child("worker", script, "count: 1, "+backoff), migration)
	write("new", app, web, worker, migration)
	write("scaled", app, child("web", idle, "count: 2"), worker, migration)
	write("nested", app, web, fmt.Sprintf("{id: jobs, supervisor: {%s, children: [%s]}}", patient, worker), migration)
	write("other", app+"-other", web)
}

// TestExitStatuses requires every cell to be right. With -update, it records the table in testdata/statuses.
func TestExitStatuses(t *testing.T) {
	machine.SkipUnlessRelease(t)
	c := harness.Start(t, harness.Config{Nodes: 1, Binary: *binary, Timing: harness.Lease(2*time.Second, time.Minute)})
	got, order := runStatusCells(c)
	if expect.Updating() {
		c.Must(got.write(tablePath("statuses/"+current), order))
	}
}

func runStatusCells(c *harness.Cluster) (got table, order []string) {
	got = table{}
	var mu sync.Mutex
	var cells sync.WaitGroup
	for _, worker := range workerKinds {
		for _, r := range statusRequests {
			cell, app := worker.name+"/"+r.name, worker.name+"-"+r.name
			order = append(order, cell)
			writeStatusManifests(c, app, worker.script)
			want := 0
			if worker.broken {
				want = r.ifBroken
			}
			cells.Go(func() {
				status, printed := runStatusCell(c, app, r.setup, r.request)
				if status != want {
					c.Errorf("%s: got status %d, want %d\n%s", cell, status, want, printed)
				}
				mu.Lock()
				defer mu.Unlock()
				got[cell] = fmt.Sprint("exit ", status, when(status != want, ", wrong"))
			})
			time.Sleep(300 * time.Millisecond) // spreads the load
		}
	}
	cells.Wait()
	return got, order
}

func runStatusCell(c *harness.Cluster, app, setup, request string) (status int, printed string) {
	for file := range strings.FieldsSeq(setup) {
		if cmd := startCommand(c, "apply --watch 0 "+app+"."+file); cmd.wait() != 0 {
			c.Errorf("cannot set up %s: %s", app, &cmd.printed)
		}
	}
	cmd := startCommand(c, strings.ReplaceAll(request, "APP", app))
	status = cmd.wait()
	startCommand(c, "sup stop "+app).wait()
	return status, cmd.printed.String()
}

// The new child has no partner and no ready condition.
func TestRemovedChildReturnsIfTheNewOneExitsAtOnce(t *testing.T) {
	c := harness.Start(t, harness.Config{Nodes: 1})
	c.Write("old", "{name: app, children: [{id: db, command: /bin/sleep, args: [1000]}]}")
	c.Write("new", "{name: app, children: [{id: postgres, command: /bin/sh, args: [-c, 'sleep 0.1; exit 1']}]}")
	c.Run("supnode apply old")
	if cmd := startCommand(c, "apply new"); cmd.wait() != 1 {
		t.Fatalf("the apply did not fail:\n%s", &cmd.printed)
	}
	c.Await("supnode ps app | tr -s ' '", "app/db running")
}

// The error is too far from the end for the output of an exit, and the run is on another node.
func TestFailedDeployPrintsTheMaskedError(t *testing.T) {
	c := harness.Start(t, harness.Config{Nodes: 2, Servers: 1})
	c.Run("printf hunter2 | supnode secrets put key")
	const worker = `id: worker, command: /bin/sh, args: [-c, 'echo "KeyError $KEY"; seq -f %0100g 40; exit 1'], secrets: {KEY: key}`
	for name, child := range map[string]string{
		"start":   worker + ", ready: {after: 20s}",
		"watch":   worker + ", backoff: {initial: 1s}",
		"subtree": "id: jobs, supervisor: {children: [{" + worker + ", backoff: {initial: 1s}}]}",
	} {
		c.Write(name, fmt.Sprintf("name: %s\nselector: {node: n2}\nchildren: [{%s}]", name, child))
		cmd := startCommand(c, "apply --watch 1m "+name)
		status := cmd.wait()
		if out := cmd.printed.String(); status != 1 || !strings.Contains(out, "KeyError [redacted]") || strings.Contains(out, "hunter2") {
			t.Errorf("%s: status %d\n%s", name, status, out)
		}
	}
}
