package clustertest

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestStartingChildShowsWhy(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1")
	c.ready()
	n, ready := c.nodes["n1"], filepath.Join(t.TempDir(), "ready")
	shows := func(want string) {
		t.Helper()
		await.True(t, "the reason "+want, func() bool {
			one, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool", Child: "app"})
			all, _ := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChildren})
			return err == nil && one.Child.PendingReason == want && len(all.Children) == 1 && all.Children[0].PendingReason == want
		})
	}
	d := uploadApp(ctx, t, n, sleepingApp)
	applied := make(chan error, 1)
	command := sup.ExecArgs{Bundle: d, Command: "./app", Ready: &sup.Ready{Command: []string{"test", "-e", ready}}}
	spec := sup.Spec{Name: "pool", Intensity: &sup.Intensity{MaxRestarts: 1000, Within: 1e8},
		Children: []sup.ChildSpec{{ID: "app", Behavior: sup.ExecBehavior, Args: sup.Args(command), InitTimeout: new(sup.Duration(await.Timeout))}}}
	go func() {
		_, err := sup.Start(ctx, n, spec)
		applied <- err
	}()
	shows("waiting for its readiness probe to pass")
	succeed(t, os.WriteFile(ready, nil, 0o600))
	succeed(t, <-applied)
	shows("")

	// The download stalls while the server opens a FIFO. After a failure the child would not move.
	archive := c.archive("n1", d)
	succeed(t, errors.Join(os.Remove(archive), syscall.Mkfifo(archive, 0o600)))
	defer func() {
		writer, err := os.OpenFile(archive, os.O_RDWR, 0)
		// The server continues now, and may be the first to remove the damaged archive.
		succeed(t, errors.Join(err, os.RemoveAll(archive), writer.Close()))
	}()
	c.start("a1")
	c.ready()
	_, err := backend.Of(n).Do(ctx, drain("n1"), "")
	succeed(t, err)
	shows("waiting for a1 to download its bundle")
}
