package node_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	guardian.RunIfGuardian()
	runIfPausable()
	machine.Share()
	goleak.VerifyTestMain(m)
}

// bounded returns a context with timeout d, all of which may be spent waiting for a leader.
func bounded(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return node.WithLeaderTimeout(ctx, d)
}
