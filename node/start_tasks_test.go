package node_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestFailingManifestIsReportedAndBlocksNoOther(t *testing.T) {
	t.Parallel()
	var repaired atomic.Bool
	flaky := actor.New("flaky", func(*actor.Context, struct{}) (int, error) {
		if !repaired.Load() {
			return 0, errors.New("the password is hunter2")
		}
		return 0, nil
	})
	behaviors := actor.NewRegistry()
	behaviors.Register(flaky)
	var tasks health.Tasks
	addr := machine.Addr()
	n, err := node.Start(health.WithTasks(t.Context(), &tasks), node.Config{
		Name: "n1", DataDir: t.TempDir(), Servers: []node.Server{{Name: "n1", Addr: addr}}, RPC: node.RPCConfig{Listen: addr}, Behaviors: behaviors,
		Manifests: []sup.Spec{{Name: "reports", Children: []sup.ChildSpec{{ID: "main", Behavior: "flaky"}}}, {Name: "shop"}},
	})
	expect.NoError(t, err)
	defer n.Close()
	await.Nil(t, "the second supervisor starts", func() error {
		_, err := n.Supervisor(t.Context(), "shop")
		return err
	})
	lasting := func() string { return fmt.Sprint(tasks.Problems(time.Now().Add(time.Hour))) }
	await.True(t, "the first is reported without its output", func() bool {
		return lasting() == "[cannot start reports from its config file: init_failed]"
	})
	repaired.Store(true)
	await.True(t, "the retry ends the problem", func() bool { return lasting() == "[]" })
}
