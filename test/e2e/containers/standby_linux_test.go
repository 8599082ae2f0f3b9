//go:build integration

package containers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestStandbyTakesOverFromLostPrimary(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestDatabasesSurviveOutageAndStop runs databases for every change
	s := enter(t)
	if s == nil {
		return
	}
	s.PushPostgres()
	h := s.startHosts(3)
	// The commands go to n1, so the primary runs on n3.
	adapt := strings.NewReplacer("n1", "n3", "n3", "n1", "postgres:17", registry+"/shop/postgres:17",
		"volumes: [", `volumes: ["/usr:/usr:ro", `, "supnode apply", "supnode apply --watch 0").Replace
	block := func(first string) string { return adapt(s.guideBlock("postgres", first)) }
	web := adapt(`  - {id: web, image: "postgres:17", selector: {node: n3}, network: private, args: [sleep, "1000"], secrets: {PGPASSWORD: shop-db}, volumes: [],
      tmpfs: [/var/lib/postgresql/data]}` + "\n")
	sql := func(host, statement string) string {
		return fmt.Sprintf("supnode exec shop/web -- psql -h %s -Atc %q", host, statement)
	}
	primary, standby := "backups: {pgdata: postgres, pgstandby: off}\n"+block("name: shop"), "  "+block("- id: standby")
	s.Write("shop.yaml", strings.Replace(primary, ", pgstandby: off", "", 1)+web)
	h.Run("printf swordfish | supnode secrets put shop-db\n" + block("supnode apply shop.yaml\nsupnode exec shop/db -- sh"))
	h.Refuses("supnode run --from shop/db -- postgres --single", "would run the same program")
	h.Run("supnode apply --watch 0 shop.yaml", "--pull")
	s.Write("shop.yaml", primary+web+standby)
	h.Await(block("supnode apply shop.yaml\nsupnode exec shop/db -- psql"), "streaming")
	h.Run(sql("primary", "create table orders as select generate_series(1, 1000)"))
	h.Await(sql("standby", "select count(*) from orders"), "1000")

	// After a restore, the standby must have the primary's rows again, and those that follow.
	h.setUpBackups()
	h.Run("supnode backups run shop/pgdata; " + sql("primary", "delete from orders"))
	h.Await(sql("standby", "select count(*) = 0 from orders") + " | grep -x t")
	h.Run("supnode volumes restore shop/pgdata --yes; supnode secrets rm backup:repository --yes\n" + block("supnode stop shop/standby"))
	h.Await(sql("primary", "insert into orders values (1001)"))
	h.Await(sql("standby", "select count(distinct generate_series) from orders"), "1001")
	const incarnations = "for id in web standby; do supnode exec shop/$id -- sh -c 'echo $SUPNODE_INCARNATION'; done"
	before := h.Run(incarnations)

	h.Kill("n3")
	h.Await(block("supnode nodes release"), strings.TrimSpace(block("n1 released")))
	h.Run(block("supnode stop shop/db"))
	head, _, _ := strings.Cut(primary, "  - id: db\n")
	s.Write("shop.yaml", head+web+standby+"    aliases: [primary]\n")
	h.Await(block("supnode apply shop.yaml\n   supnode exec shop/standby"))
	h.Await(sql("primary", "insert into orders values (0)"))
	h.Run(sql("primary", "select count(distinct generate_series) from orders"), "1002")
	h.Run(incarnations, before)
}
