//go:build integration

package containers

import (
	"fmt"
	"regexp"
	"strconv"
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

// A refusal is examined with one dry run for each host path. These must not reach the registry or Podman.
func TestRequestsOfAProjectGrowNoFasterThanTheProject(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	podmanCalls := s.recordCalls()
	const images = 10
	for i := range images { // if tags shared an image, the cost would depend on the order of their pulls
		version := fmt.Sprint("v", i+1)
		s.Push(version, "shop/web:"+version, "")
	}
	h := s.startHosts(1)
	h.Await("grep -q secret calls") // the sweep with which the node starts

	type cost struct{ registry, podman, api int }
	measure := func(services int, hostPaths [2]string, run func(string, ...string) string) cost {
		project := "services:\n"
		for i := 1; i <= services; i++ {
			project += fmt.Sprintf("  app%d: {image: '%s/shop/web:v%[1]d', volumes: ['%[3]s:/a:ro', '%[4]s:/b:ro']}\n", i, registry, hostPaths[0], hostPaths[1])
		}
		s.Write("shop/compose.yaml", project)
		registryBefore, apiBefore := s.RegistryRequests(), h.dryRuns()
		podmanCalls()
		run("supnode apply --dry-run shop/compose.yaml")
		_, calls := podmanCalls()
		return cost{s.RegistryRequests() - registryBefore, calls, h.dryRuns() - apiBefore}
	}
	allowed, forbidden := [2]string{"/usr", s.Path("volumes/trace")}, [2]string{"/var", "/var/lib"}
	measure(images, allowed, h.Run) // downloads the layers
	accepted, acceptedLarge := measure(1, allowed, h.Run), measure(images, allowed, h.Run)
	refused, refusedLarge := measure(1, forbidden, h.Refuses), measure(images, forbidden, h.Refuses)
	t.Logf("accepted: %+v and %+v; refused: %+v and %+v", accepted, acceptedLarge, refused, refusedLarge)

	for _, pair := range [][2]cost{{accepted, acceptedLarge}, {refused, refusedLarge}} {
		small, large := pair[0], pair[1]
		if large.registry > images*small.registry || large.podman > images*small.podman || large.api > images*small.api {
			t.Errorf("one service costs %+v, but %d cost %+v", small, images, large)
		}
	}
	if refusedLarge.registry > acceptedLarge.registry || refusedLarge.podman > acceptedLarge.podman {
		t.Errorf("a refused project costs %+v, and an accepted one %+v", refusedLarge, acceptedLarge)
	}
}

// dryRuns returns the number of manifests that n1 has been sent.
func (h *hosts) dryRuns() int {
	h.Helper()
	metrics, err := harness.Get(h.Node("n1").Admin + "/metrics")
	h.Must(err)
	total := 0
	for _, match := range applyRequests.FindAllStringSubmatch(metrics, -1) {
		n, _ := strconv.Atoi(match[1]) // the pattern admits only digits
		total += n
	}
	return total
}

var applyRequests = regexp.MustCompile(`supnode_http_requests_total\{route="PUT /v1/supervisors/.* (\d+)`)
