//go:build integration

package containers

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// pg_restore --clean cannot drop a table to which a newer one refers, and then mixes the rows of both databases.
func TestLoadReplacesTablesOfNewerApp(t *testing.T) {
	machine.SkipUnlessRelease(t)
	s := enter(t)
	if s == nil {
		return
	}
	s.PushPostgres()
	h := s.startHosts(1)
	s.Write("shop.yaml", `name: shop
children:
  - id: db
    image: `+registry+`/shop/postgres:17
    volumes: ["/usr:/usr:ro", "pgdata:/var/lib/postgresql/data"]
    secrets: {POSTGRES_PASSWORD: shop-db}
    ready: {command: [pg_isready, -h, 127.0.0.1, -U, postgres]}
`)
	sql := func(statement string) string { return fmt.Sprintf("supnode exec shop/db -- psql -Atc %q", statement) }
	h.Run("printf swordfish | supnode secrets put shop-db; supnode apply --watch 0 shop.yaml")
	h.Run(sql("create table users (id int primary key, name text); insert into users values (1, 'customer')"))
	h.Run("supnode exec shop/db -- pg_dump --format=custom > shop.dump")
	h.Run(sql("update users set name = 'seed'; create table reviews (author int references users)"))

	h.Run(s.guideBlock("postgres", "supnode exec shop/db -- dropdb"))
	h.Run(sql("select name, to_regclass('reviews') is null from users"), "customer|t")
}
