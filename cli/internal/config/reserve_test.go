package config

import (
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestMemoryReserve(t *testing.T) {
	for text, want := range map[string]sup.Size{"64MiB": 64 << 20, "off": -1, "0MiB": 0, "64B": 0, "much": 0} {
		c, err := parse("n1.yaml", []byte(`{node: {name: n1, data_dir: /n1}, cluster: {servers: [{name: n1, addr: "127.0.0.1:7101"}]},
  exec: {enabled: true, allow: [/bin/sleep], memory_reserve: `+text+`}}`), "/etc")
		if want == 0 && (err == nil || !strings.Contains(err.Error(), "must be a size")) || want != 0 && (err != nil || c.Node.Exec.MemoryReserve != want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
