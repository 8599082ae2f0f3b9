//go:build integration

package containers

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestAppsShareADatabaseAtTheBridge(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestPublishedClientsAreNotLocal publishes a container for every change
	s := enter(t)
	if s == nil {
		return
	}
	s.PushPostgres()
	adapt := strings.NewReplacer("postgres:17", registry+"/shop/postgres:17", "volumes: [", `volumes: ["/usr:/usr:ro", `, "/etc/sysctl.d", ".").Replace
	block := func(first string) string { return adapt(s.guideBlock("names", first)) }
	h := s.StartHosts(harness.Config{Nodes: 1, Settings: block("publish:")})
	s.Write("shared.yaml", block("name: shared"))
	s.Write("blog.yaml", adapt(`{name: blog, children: [{id: web, image: "postgres:17", network: private, args: [sleep, "1000"],
  shutdown_timeout: 0s, secrets: {PGPASSWORD: shared-db}, volumes: [], tmpfs: [/var/lib/postgresql/data]}]}`))
	h.Run(block("echo net.ipv4"))
	h.Run("printf swordfish | supnode secrets put shared-db; supnode apply --watch 0 shared.yaml blog.yaml")
	const query = "psql -wh host.containers.internal -Atc 'select 6 * 7'"
	h.Await("supnode exec blog/web -- "+query, "42")
	h.Refuses("supnode exec blog/web -- env -u PGPASSWORD "+query, "password")
	h.Refuses("pg_isready -h 127.0.0.1", "no response")
}
