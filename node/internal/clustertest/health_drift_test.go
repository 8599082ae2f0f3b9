package clustertest

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func sleeping(command string) sup.Spec {
	return sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "w1", Behavior: sup.ExecBehavior,
		Args: []json.RawMessage{json.RawMessage(`{"command": "` + command + `", "args": ["1000"]}`)}}}}
}

// A supervisor that differs from the config file is left alone and reported, with the command that
// fixes it, until it is fixed. An apply that fails preflight stops nothing.
func TestConfigDriftIsReported(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 1, 0, func(cfg *node.Config) {
		cfg.Manifests, cfg.File = []sup.Spec{sleeping("/bin/sleep")}, "/etc/supnode/n1.yaml"
	})
	c.start("n1")
	c.ready()
	ctx, n := bounded(t, await.Timeout), c.nodes["n1"]
	w1 := sup.Key{Supervisor: "pool", Child: "w1"}
	var before sup.ChildInfo
	await.True(t, "the manifest to be started", func() (runs bool) {
		var err error
		before, err = n.Child(ctx, w1)
		return err == nil && before.Status == sup.StatusRunning
	})
	if apart := n.Status().Apart; len(apart) != 0 {
		t.Errorf("drift reported for a matching supervisor: %q", apart)
	}

	for command, why := range map[string]string{
		"/bin/no-such-program": `n1: command "/bin/no-such-program" does not exist on this node`,
		"/sbin/init-not-here":  `does not exist on this node`,
		"/proc/self/exe":       `is not allowed on this node`,
	} {
		_, err := n.ApplyManifest(ctx, sleeping(command))
		var p *sup.Problem
		if !errors.As(err, &p) || p.Code != sup.CodeNoAvailableNode || p.Child != "w1" || !strings.Contains(p.Detail, why) {
			t.Errorf("%s: %v", command, err)
		}
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChanges, Manifest: complete(sleeping(command))})
		if err != nil || a.Fails == nil || !strings.Contains(a.Fails.Detail, why) || len(a.Changes) != 1 {
			t.Errorf("a dry run of %s: %+v %v", command, a.Fails, err)
		}
	}
	if now, err := n.Child(ctx, w1); err != nil || now.Incarnation != before.Incarnation || now.Status != sup.StatusRunning {
		t.Errorf("the running child was stopped: %+v %v", now, err)
	}

	if _, err := n.ApplyManifest(ctx, sleeping("/usr/bin/sleep")); err != nil {
		t.Fatal(err)
	}
	const want = "supervisor pool differs from the config file (pending: restart w1 (args)): supnode apply --config /etc/supnode/n1.yaml"
	if apart := n.Status().Apart; len(apart) != 1 || apart[0] != want {
		t.Errorf("%q, want %q", apart, want)
	}
	if _, err := n.ApplyManifest(ctx, sleeping("/bin/sleep")); err != nil {
		t.Fatal(err)
	}
	if apart := n.Status().Apart; len(apart) != 0 {
		t.Errorf("drift reported after the fix: %q", apart)
	}
}

func complete(s sup.Spec) *sup.Spec {
	s = s.WithDefaults()
	return &s
}
