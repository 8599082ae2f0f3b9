package bundles

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// plannedNode answers every request for a plan alike.
type plannedNode struct {
	Node
	plan Plan
	err  error
}

func (n plannedNode) BundlePlan(context.Context, PlanRequest) (Plan, error) { return n.plan, n.err }

func TestOnlyAMissingBundleIsNotRetained(t *testing.T) {
	d := sup.Digest(sup.DigestPrefix + strings.Repeat("1", 64))
	for name, c := range map[string]struct {
		node plannedNode
		want sup.Code
	}{
		"unlisted":  {plannedNode{}, sup.CodeNotRetained},
		"lost":      {plannedNode{plan: Plan{Bundles: []*fsm.Bundle{{Digest: d}}}}, sup.CodeNotRetained},
		"no leader": {plannedNode{err: errors.New("no leader")}, sup.CodeNodeUnreachable},
	} {
		s, err := New(c.node, Config{StoreDir: t.TempDir()}, &peers.Client{}, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Open(t.Context(), d)
		s.Close()
		if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}
