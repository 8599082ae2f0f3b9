//go:build integration

package webstack

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

func TestAddingHostFailsNoRequest(t *testing.T) {
	s := start(t)
	load := s.startLoad(nginxPort, balancerPort)
	defer load.stop()
	load.await("v1", 4, 3)

	config, err := os.ReadFile(filepath.Join(s.dir, "n3.yaml"))
	s.check(err)
	agent := strings.NewReplacer("name: n3, data_dir: n3", "name: n4, data_dir: n4", ":8103", ":8104").Replace(string(config))
	s.check(os.WriteFile(filepath.Join(s.dir, "n4.yaml"), []byte(agent+`rpc: {listen: "`+s.host+`:7104"}`), 0o600))
	s.spawn(s.command("start --config n4.yaml"))
	await.True(t, "n4 to join", func() bool { return strings.Count(s.supnode("nodes list"), " up ") == 4 })
	s.supnode("nodes rebalance")
	load.await("v1", 4, 4)
}
