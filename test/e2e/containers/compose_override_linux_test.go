//go:build integration

package containers

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/harness"
)

const refusedProject = `services:
  db:
    image: REGISTRY/shop/web:1
    stop_grace_period: 0s
    command: [sh, -c, 'printf %s "$$0" > /password; exec sleep 1000', "${DB_PASSWORD}"]
    healthcheck: {test: [CMD, grep, -qxF, "${DB_PASSWORD}", /password]}
    volumes: ["${OLD}:/data", "/usr:/host:ro", "${OLD}.conf:/old.conf:ro"]
`

func TestComposeProjectRunsWithItsPasswordAndThePrintedOverride(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	const password = `s3cret "$x" ${PORT} %41`
	s.Write("shop/compose.yaml", s.Expand(refusedProject))
	s.Write("shop/.env", "DB_PASSWORD='"+password+"'\nOLD="+s.Path("old"))
	s.Write("old/row", "imported")
	out := h.Refuses("supnode apply shop/compose.yaml", "is not allowed", "# Save")
	s.Write("shop/override.yaml", out[strings.Index(out, "# Save"):])
	h.Run(`eval "$(sed -n 's/.*#   sudo \(.*\) NODE$/\1 n1/p' shop/override.yaml)"`)
	out += h.Run("supnode apply --watch 0 shop/compose.yaml shop/override.yaml", "process list")
	const inDB = "supnode exec shop/db < /dev/null -- "
	h.Run(inDB+"cat /password /data/row", password+"imported")
	h.Run(inDB + "test -d /host/share") // the node allows this path, so it has stayed

	s.Write("shop/sick.yaml", `services: {db: {healthcheck: {test: [CMD, cat, "${DB_PASSWORD}"], interval: 500ms, timeout: 500ms, retries: 1}}}`)
	out += h.Refuses("supnode apply shop/compose.yaml shop/override.yaml shop/sick.yaml", "is not healthy", "[redacted]")
	out += h.Run(inDB + "env; supnode children show shop db -o json; supnode ps shop; supnode events -o json")
	if strings.Contains(out, "s3cret") {
		t.Errorf("the output has the password:\n%s", out)
	}
}

func TestOverrideKeepsAPathThatOneNodeAllows(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.NewHosts(harness.Config{Nodes: 3})
	s.Write("partly/row", "")
	s.Must(h.Node("n2").Configure("exec: {containers: {volumes: [" + s.Path("partly") + "]}}"))
	h.StartNodes(h.Names()...)
	s.Write("shop/compose.yaml", s.Expand(`services: {db: {image: "REGISTRY/shop/web:1", volumes: ["`+s.Path("partly")+`:/a", "/nowhere:/b"]}}`))
	out := h.Await("! supnode apply --dry-run shop/compose.yaml", "db-nowhere-volume:/b")
	if strings.Contains(out, "db-partly-volume") {
		t.Errorf("the override replaces a path that n2 allows:\n%s", out)
	}
}
