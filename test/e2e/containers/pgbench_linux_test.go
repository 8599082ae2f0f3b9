//go:build integration

package containers

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

var pgbenchSize = flag.Int("pgbench.mib", 0, "back up a PostgreSQL of this many MiB with the default lease; 0 is a small one with a long lease")

const (
	// envPgbenchSize passes the flag into the sandbox.
	envPgbenchSize = "SUPNODE_TEST_PGBENCH_MIB"
	// mibPerScale is a little less than the size of pgbench's tables at scale 1.
	mibPerScale = 14.9
)

// start runs a script that may take longer than Run allows. wait expects it to succeed, and returns its output.
func (h *hosts) start(name, script string) (wait func() string) {
	began := time.Now()
	h.Run(fmt.Sprintf("(exec > %s.out 2>&1; trap 'echo $? > %[1]s.status' EXIT; %s) &", name, script))
	return func() string {
		h.Helper()
		var status []byte
		for len(status) == 0 { // the test's timeout bounds this
			time.Sleep(100 * time.Millisecond)
			status, _ = os.ReadFile(h.Path(name + ".status"))
		}
		out := h.Run("cat " + name + ".out")
		if string(status) != "0\n" {
			h.Fatalf("%s failed:\n%s", name, out)
		}
		h.Logf("%s took %s", name, time.Since(began).Round(time.Second))
		return out
	}
}

func TestReadmeDatabaseIsBackedUpUnderLoad(t *testing.T) {
	machine.SkipUnlessRelease(t) // the tutorial backs up this database for every change
	s := enter(t, fmt.Sprint(envPgbenchSize, "=", *pgbenchSize))
	if s == nil {
		return
	}
	restic, err := exec.LookPath("restic")
	if err != nil {
		t.Skip("needs restic")
	}
	s.PushPostgres()
	s.Push("web", "shop/web:2.1", "")
	local := strings.NewReplacer("postgres:17", registry+"/shop/postgres:17", "registry.example.com", registry,
		"volumes: [", `volumes: ["/usr:/usr:ro", `, "route: shop.example.com", "", "supnode apply", "supnode apply --watch 0").Replace
	s.Write("shop.yaml", local(s.readmeManifest()))
	s.Write("bin/restic", fmt.Sprintf("#!/bin/sh\nwhile [ $1 = backup ] && [ -e %s ]; do sleep 0.1; done\nexec %s \"$@\"", s.Path("hold"), restic))
	config := harness.Config{Nodes: 3}
	mib, _ := strconv.Atoi(os.Getenv(envPgbenchSize))
	if mib > 0 {
		config.Timing = harness.Lease(500*time.Millisecond, 3*time.Second)
	}
	h := &hosts{s.NewHosts(config)}
	for _, name := range h.Names() {
		h.Node(name).Env = append(h.Node(name).Env, "PATH="+s.Path("bin")+":"+os.Getenv("PATH"))
	}
	h.StartNodes(h.Names()...)
	const db = "supnode exec shop/db -- "
	h.Run("printf swordfish | supnode secrets put shop-db; supnode apply --watch 0 shop.yaml")
	h.start("init", fmt.Sprint(db, "pgbench -iq -I dtGp -s ", 1+int(float64(mib)/mibPerScale), "; ", db, "psql -c checkpoint"))()

	// A lost lease would restart a replica of web.
	const incarnations = "for id in db web.1 web.2 web.3; do supnode exec shop/$id -- sh -c 'echo $SUPNODE_INCARNATION'; done"
	const checkpoint = db + "psql -c 'select pg_switch_wal()' -c checkpoint"
	h.Await(incarnations)
	before := h.Run(incarnations)
	load := h.start("load", fmt.Sprintf("until [ -e saved ]; do %s pgbench -n -c 4 -T %d; %s; done", db, 1+mib/256, checkpoint))
	h.Await(db + "psql -Atc 'select count(*) > 0 from pgbench_history' | grep -x t")
	h.Run("touch hold")
	h.setUpBackups()
	h.Await(db+"psql -Atc 'select phase from pg_stat_progress_basebackup'", "streaming database files")
	h.Run(checkpoint + "; " + checkpoint + "; rm hold")
	h.start("backup", "until supnode backups list | grep 'shop/pgdata.*[0-9]Z'; do sleep 1; done; touch saved")()
	if out := load(); strings.Count(out, "failed transactions: 0 ") != strings.Count(out, "actually processed") {
		t.Errorf("transactions have failed:\n%s", out)
	}
	h.Run(incarnations, before)
	h.Log(h.Run("supnode backups list; supnode backups history shop/pgdata | grep pgdata"))

	const balanced = `psql -Atc "select 'balanced' where (select sum(abalance) from pgbench_accounts) = (select sum(delta) from pgbench_history)"`
	if mib == 0 { // the guide's rehearsal needs the space twice more
		s.Write("drill.yaml", local(s.guideBlock("backups", "name: drill")))
		h.Run(local(s.guideBlock("backups", "supnode volumes restore drill/pgdata"))+"supnode exec drill/db -- "+balanced, "balanced")
		h.Run(s.guideBlock("backups", "supnode stop drill/db"))
		h.Run(incarnations, before)
	}
	h.Run(db + "psql -c 'drop table pgbench_accounts'")
	h.start("restore", "supnode volumes restore shop/pgdata --yes; supnode secrets rm backup:repository --yes")()
	s.Contains(h.start("check", db+"pg_amcheck --install-missing --heapallindexed --all; "+db+balanced)(), "balanced")
}
