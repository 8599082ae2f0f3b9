//go:build integration

package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestFloatingAddress runs the recipe on the loopback device of a private network namespace, with a
// stub for arping.
func TestFloatingAddress(t *testing.T) {
	t.Parallel()
	page := read(t, filepath.Join("..", "..", "docs", "guides", "names.md"))
	_, recipe, _ := strings.Cut(page, "## A floating IP address")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"hold-address": strings.Replace(first(recipe, "bash"), "arping", dir+"/arping", 1),
		"arping":       "#!/bin/sh\necho >> " + dir + "/announcements\n",
		"edge.yaml":    strings.Replace(first(recipe, "yaml"), "eth0", "lo", 1),
		"n1.yaml": `node: {name: n1, data_dir: data}
cluster: {lease_ttl: 10s, servers: [{name: n1, addr: 127.0.0.1:7101}]}
exec: {enabled: true, allow: [/**], uploads: uploads}
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	out, err := shell(t, build(t), dir, `set -eu
held() { test -n "$(ip -o address show to 192.0.2.10)"; }
fail() { echo "$1"; exit 1; }
supnode start --config n1.yaml > n1.log 2>&1 &
until supnode nodes list 2> /dev/null | grep -qw up; do sleep 0.1; done
supnode apply edge.yaml
until held; do sleep 0.1; done
sleep 4
held || fail "the address was not renewed"
supnode children signal edge/address KILL
while held; do
  test "$(wc -l < announcements)" = 1 || fail "the successor took the address before it expired"
  sleep 0.1
done
until held; do sleep 0.1; done
supnode sup stop edge
if held; then fail "a clean stop left the address behind"; fi
`)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
