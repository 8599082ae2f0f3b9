package admin_test

import (
	"testing"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

func init() {
	admin.NewTestCluster = func(t *testing.T, servers, agents int, configure func(*node.Config)) admin.TestCluster {
		machine.SkipIfShort(t)
		return supnodetest.New(t, servers, supnodetest.Agents(agents), supnodetest.Config(configure))
	}
}
