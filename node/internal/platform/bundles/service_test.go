package bundles

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// fixedPlan answers every request for a plan alike.
type fixedPlan struct {
	plan Plan
	err  error
}

func (n fixedPlan) Call(context.Context, PlanRequest) (Plan, error) { return n.plan, n.err }

func TestOnlyAMissingBundleIsNotRetained(t *testing.T) {
	d := sup.Digest(sup.DigestPrefix + strings.Repeat("1", 64))
	for name, c := range map[string]struct {
		leader fixedPlan
		want   sup.Code
	}{
		"unlisted":  {fixedPlan{}, sup.CodeNotRetained},
		"lost":      {fixedPlan{plan: Plan{Bundles: []*fsm.Bundle{{Digest: d}}}}, sup.CodeNotRetained},
		"no leader": {fixedPlan{err: errors.New("no leader")}, sup.CodeNodeUnreachable},
	} {
		s, err := New(&service.Host{Peers: &peers.Client{}, Log: hclog.NewNullLogger()}, Config{StoreDir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		s.plan.Call = c.leader.Call
		_, err = s.Open(t.Context(), d)
		s.Close()
		if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}
