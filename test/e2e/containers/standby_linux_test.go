//go:build integration

package containers

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// postgresEntrypoint follows the conventions of the official image.
const postgresEntrypoint = `#!/bin/sh -e
case $1 in -*) set -- postgres "$@"; esac
if [ "$1" = postgres ] && [ ! -e $PGDATA/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb --no-sync --auth=trust --pwfile=/tmp/password
  echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
  echo "listen_addresses = '*'" >> $PGDATA/postgresql.conf
fi
exec "$@"
`

// pushPostgres pushes shop/postgres:17, whose containers must mount /usr.
func (s *sandbox) pushPostgres() {
	bin, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(bin) == 0 {
		s.Skip("needs Debian's postgresql")
	}
	s.Build("busybox", "")
	s.Write("pg/entrypoint", postgresEntrypoint)
	s.Write("pg/Containerfile", `FROM localhost/busybox
ENV PGDATA=/var/lib/postgresql/data PATH=/bin:`+bin[0]+`
RUN ln -s usr/lib /lib && ln -s usr/lib64 /lib64 && echo postgres:x:70:70::/:/bin/sh >> /etc/passwd && \
  mkdir -pm 1777 /tmp /var/run/postgresql $PGDATA && chown postgres $PGDATA
COPY entrypoint /
USER postgres
VOLUME /var/lib/postgresql/data
STOPSIGNAL SIGINT
ENTRYPOINT ["/entrypoint"]
CMD ["postgres"]
`)
	s.RunOn("builder", s.Expand("BUILDAH_ISOLATION=chroot podman build -q -t pg pg; podman push -q pg REGISTRY/shop/postgres:17"))
}

func TestStandbyTakesOverFromLostPrimary(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestDatabasesSurviveOutageAndStop runs databases for every change
	s := enter(t)
	if s == nil {
		return
	}
	s.pushPostgres()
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
	s.Write("shop.yaml", primary+web)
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
	h.Run("supnode volumes restore shop/pgdata --yes; supnode secrets rm backup:repository\n" + block("supnode stop shop/standby"))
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
