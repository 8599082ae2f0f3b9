//go:build integration

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// All tasks are completed and counted although a node is killed.
func TestDemo(t *testing.T) {
	var out strings.Builder
	ctx, cancel := context.WithTimeout(t.Context(), 3*supnodetest.Patience) // the context limits each call
	defer cancel()
	if err := demo(ctx, &out, 40); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	for _, want := range []string{
		"6 workers on map[n1:2 n2:2 n3:2]: 0 tasks done, 0 failed", "node n3 failed; affected children: [pool/worker.", "moved from n3 to n", "task-40  by worker.4 on n",
		"6 workers on map[n1:3 n2:3]: 40 tasks done, 0 failed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the demo does not print %q:\n%s", want, &out)
		}
	}
}

// Nodes are killed in turn while clients submit tasks. Every task must run, and repeats must be
// marked.
func TestNoTaskIsLost(t *testing.T) {
	if testing.Short() {
		t.Skip("kills nodes repeatedly")
	}
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex // guards runs
		runs := map[string][]Task{}
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(worker(func(task Task) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			runs[task.ID] = append(runs[task.ID], task)
			return task.ID, nil
		})))
		pool, err := Start(t.Context(), c.Node("n1"), workers)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var clients sync.WaitGroup
		var done atomic.Int64
		for client := range 4 {
			clients.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					id := fmt.Sprintf("task-%d-%d", client, i)
					within, cancel := context.WithTimeout(t.Context(), supnodetest.Patience)
					r, err := pool.Do(within, Task{ID: id, Payload: "x"})
					cancel()
					if r.Text != id || err != nil {
						t.Errorf("%s: %+v %v", id, r, err)
					}
					done.Add(1)
				}
			})
		}
		goOn := func() {
			t.Helper()
			now := done.Load()
			c.Wait("50 more tasks are done", func() bool { return done.Load() > now+50 })
		}
		for range 2 {
			for _, lost := range []supervisor.NodeName{"n2", "n3"} {
				goOn()
				c.Kill(lost)
				goOn()
				c.Join(lost)
			}
		}
		stop()
		clients.Wait()
		mu.Lock()
		defer mu.Unlock()
		if len(runs) != int(done.Load()) {
			t.Errorf("%d tasks were answered and %d done", done.Load(), len(runs))
		}
		for id, of := range runs {
			if first := slices.DeleteFunc(of, func(r Task) bool { return r.Again }); len(first) > 1 {
				t.Errorf("%s ran %d times without being marked as a repeat", id, len(first))
			}
		}
	})
}
