package actors

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
)

// Profile runs f. If Config.Profiles is set, the given processes write a CPU profile of that time
// and a heap profile at its end.
func (c *Cluster) Profile(ctx context.Context, name string, processes []int, f func() error) (err error) {
	if c.options.Profiles == "" {
		return f()
	}
	for _, i := range processes {
		path := filepath.Join(c.options.Profiles, fmt.Sprintf("%s-%s", name, nodeName(i)))
		if _, err := c.ask(ctx, i, request{StartProfile: path}); err != nil {
			return err
		}
		defer func() {
			_, stopErr := c.ask(context.WithoutCancel(ctx), i, request{StopProfile: path})
			err = errors.Join(err, stopErr)
		}()
	}
	return f()
}

func (p *process) startProfile(path string) (err error) {
	if p.profile, err = os.Create(path + ".cpu"); err != nil {
		return err
	}
	return pprof.StartCPUProfile(p.profile)
}

func (p *process) stopProfile(path string) error {
	pprof.StopCPUProfile()
	heap, err := os.Create(path + ".heap")
	if err != nil {
		return err
	}
	runtime.GC()
	return errors.Join(p.profile.Close(), pprof.WriteHeapProfile(heap), heap.Close())
}

// LiveHeap collects the garbage of a process and returns the bytes that remain in use.
func (c *Cluster) LiveHeap(ctx context.Context, i int) (uint64, error) {
	a, err := c.ask(ctx, i, request{Heap: true})
	return a.Heap, err
}

func liveHeap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
