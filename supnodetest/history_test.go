package supnodetest_test

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// Each step uses another node, so that requests and manifests also cross the node port.
func TestHistoryThroughEveryNode(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c, ctx := supnodetest.Start(t, 3), t.Context()
		noError := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		_, err := supervisor.Start(ctx, c.Node("n1"), supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{
			{ID: "shard", Count: new(2), Supervisor: &supervisor.Spec{}},
		}})
		noError(err)
		for i, name := range []supervisor.NodeName{"n1", "n2", "n3"} {
			h, err := supervisor.Find(ctx, c.Node(name), "app")
			noError(err)
			export, err := h.Export(ctx, 0)
			noError(err)
			*export.Manifest.Children[0].Count++
			if _, err = h.ApplyIfMatch(ctx, export.Manifest, ""); !errors.As(err, new(*supervisor.InvalidSpecError)) {
				t.Errorf("%s: apply with an empty etag: %v", name, err)
			}
			_, err = h.ApplyIfMatch(ctx, export.Manifest, export.ETag)
			noError(err)
			if _, err = h.ApplyIfMatch(ctx, export.Manifest, export.ETag); !errors.As(err, new(*supervisor.ETagMismatchError)) {
				t.Errorf("%s: apply with an old etag: %v", name, err)
			}
			if err = h.Purge(ctx); !errors.As(err, new(*supervisor.ConflictError)) {
				t.Errorf("%s: purge while running: %v", name, err)
			}
			noError(c.Node(name).StopSupervisor(ctx, "app", ""))
			noError(h.Resume(ctx))
			if changes, err := h.Rollback(ctx, 1); err != nil || len(changes) != 1 || changes[0].Child != "shard.3" {
				t.Errorf("%s: rollback = %v, %v", name, changes, err)
			}
			if list, err := h.History(ctx); err != nil || len(list) != 3+2*i {
				t.Errorf("%s: history = %v, %v", name, list, err)
			}
		}
	})
}
